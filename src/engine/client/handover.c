#include "engine/client/handover.h"

#include "engine/delivery/subscription.h"
#include "io/os/clock.h"
#include "engine/member/hub/hub.h"

#include <poll.h>

#define QUESTION_RANGES 128
#define ASK_MS 50 /* retry: no reply comes for messages in flight */
#define PATIENCE_MS 500
/* The daemon confirms what it evicted or skipped only after a second. */
#define EVICTED_MS 1300

/* Asks the daemon about the first ranges. Returns how many it confirms. */
static size_t ask(struct attach *a, struct range *v, size_t n)
{
	int64_t deadline_ms = clock_ms() + ASK_MS;
	size_t done = 0;
	struct frame f;

	n = n < QUESTION_RANGES ? n : QUESTION_RANGES;
	framed_say(&a->conn, &(struct message){ .type = MSG_HAVE,
						.have.ranges = { v, n } });
	while (done < n && attach_next(a, &f, deadline_ms)) {
		const struct msg_receipt *m = &f.m.receipt;
		struct range *r = &v[done];

		if (f.m.type == MSG_RECEIPT && m->state == RECEIPT_TAKEN &&
		    m->ranges.n == 1 &&
		    identity_equal(&m->ranges.v->run, &r->run) &&
		    m->ranges.v->first == r->first) {
			r->first = m->ranges.v->last + 1;
			done += r->first > r->last;
		}
		message_clear(&f.m);
	}
	if (done == 0) /* also if the connection has ended */
		poll(NULL, 0, clock_left(deadline_ms));
	return done;
}

/* Returns the deadline for the next confirmation. It is short if the consumer
 * lags, because that still needs the messages that only this store holds. */
static int64_t deadline(struct member *me)
{
	bool lags = me->sub != NULL && !sub_is_current(me->sub);

	return clock_ms() + (lags ? PATIENCE_MS : EVICTED_MS);
}

bool handover(struct member *me, struct attach *daemon)
{
	int64_t deadline_ms = deadline(me);
	struct buf held = { 0 };
	size_t n = 0, done = 0;
	struct range *v;
	bool complete;

	hub_held(me->hub, &held);
	v = (void *)held.data;
	for (size_t i = 0; i < held.len / sizeof *v; i++)
		if (!identity_equal(&v[i].run, &daemon->daemon))
			v[n++] = v[i];
	for (bool dialed = false; done < n && clock_ms() < deadline_ms &&
				  !sock_is_readable(daemon->stop_fd);) {
		size_t more = ask(daemon, v + done, n - done);

		done += more;
		if (more > 0)
			deadline_ms = deadline(me);
		else if (!dialed)
			hub_dial(me->hub, &daemon->daemon.addr);
		dialed |= more == 0;
	}
	complete = done == n && !held.failed;
	buf_free(&held);
	return complete;
}
