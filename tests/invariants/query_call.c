/* Invariants of the exchange with one member: its connection and its result.
 * Both belong to the thread that asks the member. */
#include "invariant.h"

#include "engine/query/namesakes.h"
#include "engine/query/results.h"

#include <stddef.h>

WRAP(call_open);
WRAP(call_is_alive);
WRAP(call_query_on_connection);
WRAP(call_query_member);
WRAP(call_dial);
WRAP(outcome_for_applied);
WRAP(outcome_for_receipt);
WRAP(receipt_poll_member);

/* The events of this thread's current receipt_poll_member. */
static _Thread_local struct events {
	bool port_may_be_open, last_dial_failed;
	bool hook_ran; /* A hook has applied new data for some key. */
	bool has_view;
	uint64_t previous, failed, waiting; /* copied from the last View */
} seen;

/* A new connection is ready for a request. Only the dials of direct.c come
 * through here, and they ask the member to keep the connection open. */
enum err __wrap_call_open(struct caller *c, struct waker *w,
			  const struct member_record *m,
			  struct query_connection **out, bool *answering)
{
	enum err e = __real_call_open(c, w, m, out, answering);
	const struct query_connection *k = e == ERR_OK ? *out : NULL;

	INVARIANT(c->request->keeps_call);
	if (k != NULL) {
		INVARIANT(k->usable && !k->stale && !k->declined);
		INVARIANT(k->talk.posts == (c->request->kind == REQUEST_POSTS &&
					    k->offer.posts));
	}
	return e;
}

/* A reused connection forgets its last query. If `declined` stayed set, a
 * query that gets no answer would be sent twice. */
bool __wrap_call_is_alive(const struct caller *c, struct query_connection *k)
{
	bool alive;

	INVARIANT(k->usable && k->offer.unique);
	alive = __real_call_is_alive(c, k);
	INVARIANT(!k->stale && !k->declined);
	return alive;
}

/* A query that may have run is marked as sent, and has not gone to a member
 * that lacks the proof of its reserved name. */
static void check_answer(const struct request *q, const struct member_result *r)
{
	INVARIANT(r->no_daemon == (r->outcome == OUTCOME_SKIPPED));
	INVARIANT(!r->closed || r->outcome == OUTCOME_UNREACHABLE ||
		  r->outcome == OUTCOME_ABSENT);
	if (r->outcome == OUTCOME_OK || r->outcome == OUTCOME_FAILED ||
	    r->outcome == OUTCOME_TIMEOUT ||
	    r->outcome == OUTCOME_DISCONNECTED) {
		INVARIANT(q->sent == NULL || *q->sent);
		INVARIANT(r->claim != NAME_UNPROVEN);
	}
}

void __wrap_call_query_on_connection(const struct caller *c,
				     struct query_connection *k,
				     struct member_result *r)
{
	INVARIANT(k->usable && !k->declined);
	__real_call_query_on_connection(c, k, r);
	check_answer(c->request, r);
	INVARIANT(r->previous == k->offer.previous);
	if (r->outcome == OUTCOME_OK)
		INVARIANT(k->usable && !k->talk.fixed_deadlines);
	if (r->outcome == OUTCOME_DISCONNECTED ||
	    r->outcome == OUTCOME_UNSUPPORTED ||
	    (r->outcome == OUTCOME_REFUSED && r->claim == NAME_UNPROVEN))
		INVARIANT(!k->usable);
	if (k->is_stream)
		INVARIANT(c->request->stream != NULL &&
			  r->claim != NAME_UNPROVEN &&
			  !k->talk.relay_is_scarce);
	/* Only `expired` permits repeating a query that was sent. */
	INVARIANT(k->declined == (r->outcome == OUTCOME_EXPIRED));
	if (r->outcome == OUTCOME_EXPIRED || r->output.len > QUERY_DATA_MAX / 2)
		INVARIANT(k->stale);
}

void __wrap_call_query_member(struct caller *c, struct waker *w,
			      struct member_result *r)
{
	__real_call_query_member(c, w, r);
	check_answer(c->request, r);
}

enum err __wrap_call_dial(struct caller *c, struct waker *w, bool direct,
			  bool prove, const struct member_record *m,
			  struct talk *t)
{
	enum err e = __real_call_dial(c, w, direct, prove, m, t);

	seen.port_may_be_open |= e != ERR_REFUSED;
	seen.last_dial_failed = e != ERR_OK;
	seen.hook_ran = false;
	return e;
}

static void remember_view(const struct msg_view *v)
{
	seen.has_view = true;
	seen.previous = v->no_daemon ? 0 : v->previous;
	seen.failed = v->failed;
	seen.waiting = v->waiting;
}

struct judgement __wrap_outcome_for_applied(const struct msg_view *v,
					    const struct record *stamp,
					    const struct member_record *listed,
					    bool selected)
{
	struct judgement j =
		__real_outcome_for_applied(v, stamp, listed, selected);

	remember_view(v);
	if (j.outcome == OUTCOME_APPLIED && (!v->unchanged || v->says_winner))
		seen.hook_ran = true;
	return j;
}

struct judgement __wrap_outcome_for_receipt(const struct msg_view *v,
					    const struct msg_look *look,
					    const struct member_record *listed,
					    bool machine)
{
	remember_view(v);
	return __real_outcome_for_receipt(v, look, listed, machine);
}

/* A success covers every message and the request's keys up to the last that the
 * member gets. A failed hook is counted for at least one key. */
static void check_counts(const struct caller *c, const struct member_result *r)
{
	const struct request *q = c->request;
	struct bytes rest = q->stamps;
	uint64_t all_keys = 0, keys = 0, messages = 0;

	for (struct record stamp; record_next(&rest, &stamp);) {
		all_keys++;
		if (member_gets_key(&r->member, stamp.key))
			keys = all_keys;
	}
	for (size_t i = 0; i < q->range_count; i++)
		messages += q->ranges[i].last + 1 - q->ranges[i].first;
	if (keys > 0 && r->outcome < OUTCOME_SKIPPED)
		INVARIANT(r->passed == keys);
	if (keys > 0 && r->outcome == OUTCOME_FAILED)
		INVARIANT(r->failed >= 1 && r->failed <= keys);
	if (keys + messages > 0 && !request_asks_states(c->request) &&
	    r->outcome == OUTCOME_OK)
		INVARIANT(r->fetched.mark == keys + messages + 1 &&
			  r->fetched.held > 0);
	if (q->stamps.n + q->range_count == 0 && r->outcome < OUTCOME_SKIPPED)
		INVARIANT(r->has_counts && r->failed == seen.failed &&
			  r->waiting == seen.waiting);
	if (keys > 0 && r->outcome == OUTCOME_APPLIED && q->call == NULL)
		INVARIANT(r->unchanged == (q->fresh && !seen.hook_ran));
}

/* A receipt's flags agree with its outcome, and with the dials and Views. */
static void check_receipt(const struct caller *c, const struct member_result *r)
{
	const struct query_connection *k = c->request->call;

	if (r->outcome <= OUTCOME_LACKS_HOOK || r->outcome == OUTCOME_REFUSED)
		INVARIANT(r->settled);
	else if (r->outcome <= OUTCOME_NO_ROOM ||
		 r->outcome >= OUTCOME_UNREACHABLE)
		INVARIANT(!r->settled);
	INVARIANT(r->answered || r->outcome >= OUTCOME_SKIPPED);
	if (r->outcome == OUTCOME_SKIPPED && request_asks_states(c->request))
		INVARIANT(r->no_daemon);
	INVARIANT(r->closed == !seen.port_may_be_open);
	INVARIANT(!seen.has_view || r->previous == seen.previous);
	if (k != NULL && k->usable)
		INVARIANT(k->stale == !r->settled &&
			  r->outcome != OUTCOME_UNREACHABLE);
	if (r->settled)
		check_counts(c, r);
}

void __wrap_receipt_poll_member(struct caller *c, struct waker *w,
				struct dial_status *p, int64_t until_ms,
				struct member_result *r)
{
	const struct request *q = c->request;
	/* round.c, the only caller, passes the dial_status of a task. */
	const struct member_task *t =
		(void *)((char *)p - offsetof(struct member_task, dial_status));

	/* A task resumes where the member's last round has stopped. */
	INVARIANT(t->result.passed ==
		  results_confirmed_key_count(q->group, &t->listed));
	INVARIANT(p->unreached ==
		  (t->unlisted || t->listed.state == MEMBER_ABSENT));
	seen = (struct events){ .port_may_be_open = q->call != NULL,
				.last_dial_failed = p->unreached };
	__real_receipt_poll_member(c, w, p, until_ms, r);
	INVARIANT(p->unreached == seen.last_dial_failed);
	check_receipt(c, r);
}
