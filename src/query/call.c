#include "query/call.h"

#include "io/os/clock.h"
#include "member/query.h"

#include <string.h>

#define GRACE_MS 250 /* for the output of a program that timed out */
#define LOOKS_MAX 64 /* in flight */
#define RETRY_FIRST_MS 10
#define RETRY_MAX_MS 320
#define NO_ADDRESS "127.0.0.1:1" /* for Identity: an asker does not listen */

static int64_t step_deadline(const struct caller *c)
{
	int64_t soon = clock_ms() + c->dial_ms;

	return soon < c->request->deadline_ms ? soon : c->request->deadline_ms;
}

static enum err dial(struct caller *c, struct waker *w, const struct addr *to,
		     struct talk *t)
{
	const struct addr anywhere = { 0 };
	enum err e;

	while (sem_wait(&c->dials) != 0)
		continue;
	e = talk_open_any(t, &c->greeting, &anywhere, to, w, step_deadline(c));
	sem_post(&c->dials);
	return e;
}

/* Returns NULL if the Query may be sent, and otherwise the result. */
static const char *announce(const struct caller *c, struct talk *t,
			    const struct identity *listed)
{
	struct message ping = { .type = MSG_LIVELINESS,
				.liveliness.queries = true };
	struct identity self = { .incarnation = 1 };
	int64_t deadline_ms = step_deadline(c);
	struct message reply;

	if (!addr_parse(NO_ADDRESS, strlen(NO_ADDRESS), &self.addr) ||
	    talk_introduce(t, c->signer, &self, deadline_ms) != ERR_OK ||
	    talk_ask(t, &ping, MSG_LIVELINESS_REPLY, &reply, deadline_ms) !=
		    ERR_OK)
		return "unreachable";
	if (!reply.liveliness_reply.queries)
		return "unsupported";
	if (listed->incarnation != 0 &&
	    listed->incarnation != reply.liveliness_reply.id.incarnation)
		return "restarted";
	return NULL;
}

static const char *query(const struct request *q, struct talk *t,
			 struct result *r)
{
	int left_ms = clock_sooner(clock_left(q->deadline_ms), QUERY_MS_MAX);
	struct message m = { .type = MSG_QUERY,
			     .query = { .within_ms = (uint64_t)left_ms,
					.data = q->data } };
	struct message reply;
	enum err e;

	memcpy(m.query.name, q->name, strnlen(q->name, NETWORK_MAX - 1));
	e = talk_ask(t, &m, MSG_ANSWER, &reply,
		     clock_ms() + left_ms + GRACE_MS);
	if (e != ERR_OK)
		return e == ERR_TIMEOUT ? "timeout" : "disconnected";
	r->has_status = reply.answer.has_status;
	r->status = reply.answer.status;
	r->truncated = !query_decode(reply.answer.data, &r->output) ||
		       reply.answer.truncated;
	return answer_verdict_name(reply.answer.verdict);
}

/* The first message that the member has not confirmed. */
struct cursor {
	size_t range;
	uint64_t offset;
	bool answered, sends_only;
};

/* Asks for the next messages. Returns whether the member has all of them. */
static bool look(const struct caller *c, struct talk *t, struct cursor *at)
{
	const struct range *r = &c->request->ranges[at->range];
	struct message m = { .type = MSG_LOOK,
			     .look = { true, r->run, r->first + at->offset } };
	int64_t deadline_ms = step_deadline(c);
	unsigned sent = 0;
	bool holds = true;

	for (; sent < LOOKS_MAX && m.look.seq <= r->last; sent++, m.look.seq++)
		if (talk_send(t, &m, deadline_ms) != ERR_OK)
			return false;
	for (; sent > 0; sent--) {
		if (talk_recv(t, &m, deadline_ms) != ERR_OK)
			return false;
		at->answered = true;
		at->sends_only = m.type == MSG_VIEW && m.view.sends_only;
		holds = holds && m.type == MSG_VIEW && m.view.holds_message;
		at->offset += holds;
		message_clear(&m);
	}
	if (r->first + at->offset > r->last) {
		at->range++;
		at->offset = 0;
	}
	return holds;
}

/* Look has no effect, so it is repeated, also over a restart of the member. */
static const char *confirm(struct caller *c, struct waker *w,
			   const struct addr *to)
{
	const struct request *q = c->request;
	int pause_ms = RETRY_FIRST_MS;
	struct cursor at = { 0 };
	struct talk t;

	while (clock_ms() < q->deadline_ms && !waker_stopped(w)) {
		if (dial(c, w, to, &t) == ERR_OK) {
			while (at.range < q->range_count &&
			       clock_ms() < q->deadline_ms && look(c, &t, &at))
				continue;
			talk_close(&t);
		}
		if (at.sends_only)
			return "skipped";
		if (at.range == q->range_count)
			return "ok";
		(void)waker_sleep(
			w,
			clock_ms() + clock_sooner(pause_ms,
						  clock_left(q->deadline_ms)));
		pause_ms = clock_sooner(2 * pause_ms, RETRY_MAX_MS);
	}
	return at.answered ? "unconfirmed" : "unreachable";
}

void call_member(struct caller *c, struct waker *w, struct result *r)
{
	const struct identity *id = &r->member->id;
	struct talk t;

	if (c->request->name == NULL) {
		r->word = confirm(c, w, &id->addr);
	} else if (dial(c, w, &id->addr, &t) != ERR_OK) {
		r->word = "unreachable";
	} else {
		r->word = announce(c, &t, id);
		if (r->word == NULL)
			r->word = query(c->request, &t, r);
		talk_close(&t);
	}
}
