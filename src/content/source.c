/* Asks another machine about a file. */
#include "content/content_impl.h"

#include "io/os/clock.h"
#include "io/transport/dial.h"
#include "member/hub.h"

enum err source_open(struct member *me, const struct addr *a, struct waker *w,
		     struct talk *t, int64_t *rtt_ms)
{
	struct message ping = { MSG_LIVELINESS, .liveliness.files = true };
	struct identity self = hub_self(me->hub);
	struct message reply;
	struct dialing d = { &me->to_peers, a, w,
			     me->config->overlay.dial_timeout_ms, self.addr,
			     .any_key = true, .signer = me->signer,
			     .self = self, .request = &ping, .reply = &reply };
	enum err e = dial_open(t, &d);

	*rtt_ms = d.rtt_ms;
	if (e != ERR_OK || reply.liveliness_reply.files)
		return e;
	talk_close(t);
	return ERR_VERSION;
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
