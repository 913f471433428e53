#include "engine/query/call.h"

#include "io/transport/dial.h"
#include "io/net/sock.h"
#include "base/utf8.h"
#include "io/os/clock.h"
#include "engine/member/query.h"

#include <errno.h>
#include <string.h>
#include <time.h>

#define GRACE_MS 250 /* for the output of a program that timed out */
#define KEEPALIVE_PROBES 127     /* the most that Linux allows */
#define NO_ADDRESS "127.0.0.1:1" /* for Identity: an asker does not listen */

void result_free(struct result *r)
{
	buf_free(&r->output);
	buf_free(&r->errors);
	buf_free(&r->keys);
}

int64_t call_step_deadline(const struct caller *c)
{
	int64_t soon = clock_ms() + c->dial_ms;

	return soon < c->request->deadline_ms ? soon : c->request->deadline_ms;
}

/* Waits for the semaphore. Returns false if that takes more than wait_ms. */
static bool take_turn(sem_t *turns, int64_t wait_ms)
{
	int64_t by_ms = clock_wall_ms() + wait_ms;
	struct timespec by = { by_ms / 1000, by_ms % 1000 * 1000000 };

	while (sem_timedwait(turns, &by) != 0)
		if (errno != EINTR)
			return false;
	return true;
}

/* Semaphores limit the concurrent dials. A silent address holds its slot for a
 * long time, so absent machines have their own semaphore, and a member is
 * dialed without a slot once a quarter of the remaining time has passed. */
static enum err dial_in_turn(struct caller *c, const struct member_record *m,
			     struct dialing d, struct talk *t)
{
	bool absent = m->state == MEMBER_ABSENT;
	sem_t *turns = absent ? &c->absent_dials : &c->dials;
	int left_ms = clock_left(c->request->deadline_ms);
	bool taken = take_turn(turns, absent ? left_ms : left_ms / 4);
	enum err e = ERR_TIMEOUT;

	d.greeting = &c->greeting;
	d.to = &m->id.addr;
	d.within_ms = clock_left(call_step_deadline(c));
	d.any_key = true;
	if (taken || !absent)
		e = dial_open(t, &d);
	if (taken)
		sem_post(turns);
	return e;
}

enum err call_dial(struct caller *c, struct waker *w, bool direct,
		   const struct member_record *m, struct talk *t)
{
	struct dialing d = { .waker = w, .unlisted = direct };

	return dial_in_turn(c, m, d, t);
}

/* Dials the member, introduces the asker, and announces a query. */
static enum err announce(struct caller *c, struct waker *w,
			 const struct member_record *m, struct talk *t,
			 struct msg_liveliness_reply *offer)
{
	struct message ping = { MSG_LIVELINESS, .liveliness.queries = true };
	struct message reply = { 0 };
	struct dialing d = { .waker = w, .signer = c->signer,
			     .self.incarnation = 1, .request = &ping,
			     .reply = &reply };
	enum err e = addr_parse(NO_ADDRESS, strlen(NO_ADDRESS), &d.self.addr)
			     ? dial_in_turn(c, m, d, t)
			     : ERR_SYNTAX;

	*offer = reply.liveliness_reply;
	return e;
}

/* Checks the member's run and its support for queries. Returns OUTCOME_OK if
 * the Query may be sent. */
static enum outcome judge_offer(struct identity *listed,
				const struct msg_liveliness_reply *offer)
{
	if (!offer->queries)
		return OUTCOME_UNSUPPORTED;
	if (listed->incarnation != 0 &&
	    listed->incarnation != offer->id.incarnation)
		return OUTCOME_RESTARTED;
	listed->incarnation = offer->id.incarnation;
	return OUTCOME_OK;
}

/* Drops the part of a character that truncation has left at the end of text. */
static void trim_end(struct buf *b)
{
	for (size_t cut = 0; cut < 4 && cut < b->len; cut++)
		if (utf8_valid(b->data, b->len - cut)) {
			b->len -= cut;
			return;
		}
}

void call_decode_tail(struct plain_text base64, struct buf *b)
{
	(void)query_decode(base64, b);
	for (int cut = 0; cut < 3 && b->len > 0 && (*b->data & 0xc0) == 0x80;
	     cut++)
		buf_drop(b, 1);
}

static enum outcome query(const struct request *q, struct talk *t, int limit_ms,
			  struct result *r)
{
	int left_ms = clock_sooner(clock_left(q->deadline_ms), limit_ms);
	struct message m = { .type = MSG_QUERY,
			     .query = { .within_ms = (uint64_t)left_ms,
					.data = q->data,
					.no_cancel = q->no_cancel } };
	struct message reply;
	enum err e;

	memcpy(m.query.name, q->name, strnlen(q->name, NETWORK_MAX - 1));
	sock_keep_alive(t->fd, KEEPALIVE_PROBES, 0);
	t->fixed_deadlines = true; /* --wait is the total */
	e = talk_ask(t, &m, MSG_ANSWER, &reply,
		     clock_ms() + left_ms + GRACE_MS);
	if (e != ERR_OK)
		return e == ERR_TIMEOUT ? OUTCOME_TIMEOUT
					: OUTCOME_DISCONNECTED;
	r->has_status = reply.answer.has_status;
	r->status = reply.answer.status;
	r->truncated = !query_decode(reply.answer.data, &r->output) ||
		       reply.answer.truncated;
	if (r->truncated)
		trim_end(&r->output);
	call_decode_tail(reply.answer.errors, &r->errors);
	r->no_daemon = reply.answer.verdict == ANSWER_SKIPPED;
	return outcome_of(answer_verdict_name(reply.answer.verdict));
}

/* Returns the result for a member that is too old for the request. Only a query
 * tells whether it is a pipeline, of which nothing is expected. */
static enum outcome judge_old(const struct request *q, struct talk *t,
			      struct result *r)
{
	struct request ping = { .name = CONFIG_QUERY_PING,
				.deadline_ms = q->deadline_ms };

	(void)query(&ping, t, QUERY_MS_MAX, r);
	return r->no_daemon ? OUTCOME_SKIPPED : OUTCOME_UNSUPPORTED;
}

static void try_query(struct caller *c, struct waker *w, struct result *r)
{
	const struct request *q = c->request;
	bool is_long = clock_left(q->deadline_ms) > QUERY_MS_MAX;
	struct msg_liveliness_reply offer = { 0 };
	struct talk t;
	enum err e = announce(c, w, &r->member, &t, &offer);

	r->outcome = OUTCOME_UNREACHABLE;
	r->closed = e == ERR_REFUSED;
	if (e != ERR_OK)
		return;
	r->outcome = judge_offer(&r->member.id, &offer);
	r->previous = offer.previous;
	if (r->outcome == OUTCOME_OK &&
	    (q->name == NULL || (q->no_cancel && !offer.no_cancel)))
		r->outcome = judge_old(q, &t, r);
	else if (r->outcome == OUTCOME_OK)
		r->outcome = query(q, &t,
				   offer.long_queries ? QUERY_LONG_MS_MAX
						      : QUERY_MS_MAX,
				   r);
	if (is_long && !offer.long_queries && r->outcome == OUTCOME_TIMEOUT)
		buf_str(&r->errors, "[this member's release ends a query after "
				    "5 minutes]");
	talk_close(&t);
}

/* On a poor link, two lost packets can use up the time of a step. A second
 * attempt is safe, because an unreachable member was sent no Query. */
void call_query(struct caller *c, struct waker *w, struct result *r)
{
	try_query(c, w, r);
	if (r->outcome == OUTCOME_UNREACHABLE && !r->closed &&
	    clock_left(c->request->deadline_ms) > c->dial_ms)
		try_query(c, w, r);
}
