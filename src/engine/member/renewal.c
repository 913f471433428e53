#include "engine/member/renewal.h"

#include "base/crypto.h"
#include "io/os/clock.h"
#include "engine/member/hub/hub.h"
#include "engine/member/reach.h"

#include <sys/eventfd.h>

#define PAUSE_MS 200 /* between two links, and up to as much again */
#define READ_MS 1000

static int64_t pause_ms(void)
{
	uint8_t chance;

	crypto_random(&chance, sizeof chance);
	return PAUSE_MS + PAUSE_MS * chance / UINT8_MAX;
}

static void begin(struct renewal *r, bool was_edge)
{
	struct member *me = r->me;
	bool promoted = was_edge && !keys_are_edge(me->to_peers.keys);

	if (me->hub != NULL)
		hub_follow_keys(me->hub);
	/* A new full member is relayed at first. If the test cannot begin, it
	 * stays so until its next start. */
	if (me->hub != NULL && promoted && !addr_is_none(&me->memory.direct))
		(void)!reach_retest(me);
	r->next_ms = clock_ms() + pause_ms();
}

void renewal_reload(struct renewal *r)
{
	struct member *me = r->me;
	bool was_edge = keys_are_edge(me->to_peers.keys);

	if (me->to_peers.keys != NULL &&
	    keys_reload_logged(me->to_peers.keys, me->log))
		begin(r, was_edge);
}

/* Returns whether to reread the key file every second. A program that is no
 * daemon gets no reload, and would keep its links under a revoked key. */
static bool polls_file(const struct renewal *r)
{
	return !r->me->is_daemon && r->me->to_peers.keys != NULL;
}

void renewal_look(struct renewal *r)
{
	struct keys *k = r->me->to_peers.keys;
	struct buf why = { 0 };
	bool changed = false, was_edge = keys_are_edge(k);
	eventfd_t times;

	if ((eventfd_read(r->me->no_key_fd, &times) != 0 && !polls_file(r)) ||
	    k == NULL || clock_ms() - r->read_ms < READ_MS)
		return;
	r->read_ms = clock_ms();
	if (keys_reload(k, &changed, &why) == ERR_OK && changed) {
		keys_log(k, r->me->log);
		begin(r, was_edge);
	}
	buf_free(&why); /* a file that is being written is read again later */
}

int renewal_wait(const struct renewal *r)
{
	if (r->next_ms != 0)
		return clock_left(r->next_ms);
	return polls_file(r) ? clock_left(r->read_ms + READ_MS) : -1;
}

void renewal_go_on(struct renewal *r)
{
	if (r->next_ms == 0 || clock_ms() < r->next_ms)
		return;
	r->next_ms = hub_renew_link(r->me->hub, r->me->to_peers.keys)
			     ? clock_ms() + pause_ms()
			     : 0;
}
