/* Asks another machine about a file. */
#include "content/content_impl.h"

#include "io/os/clock.h"
#include "io/transport/dial.h"
#include "member/hub.h"

enum err source_open(struct member *me, const struct addr *a, struct waker *w,
		     struct talk *t, int64_t *rtt_ms)
{
	struct message ping = { MSG_LIVELINESS, .liveliness.files = true };
	int64_t within_ms = me->config->overlay.dial_timeout_ms, began_ms;
	struct identity self = hub_self(me->hub);
	struct message reply;
	enum err e = dial_open_any(t, &me->to_peers, &self.addr, a, w,
				   clock_ms() + within_ms);

	if (e != ERR_OK)
		return e;
	began_ms = clock_ms();
	e = talk_introduce(t, me->signer, &self, began_ms + within_ms);
	if (e == ERR_OK)
		e = talk_ask(t, &ping, MSG_LIVELINESS_REPLY, &reply,
			     began_ms + within_ms);
	*rtt_ms = clock_ms() - began_ms;
	if (e == ERR_OK && !reply.liveliness_reply.files)
		e = ERR_VERSION;
	if (e != ERR_OK)
		talk_close(t);
	return e;
}

enum err source_ask(struct talk *t, const struct file_ref *r,
		    struct msg_file how, int64_t within_ms,
		    struct message *answer)
{
	struct file_ref_text text = file_ref_text(r);
	struct message m = { .type = MSG_GET_FILE, .file = how };

	m.file.ref = text_of(text.s);
	return talk_ask(t, &m, MSG_FILE, answer,
			clock_ms() + within_ms + (how.wait ? NEWS_MS : 0));
}
