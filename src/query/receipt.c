#include "query/receipt.h"

#include "io/os/clock.h"
#include "wire/record.h"

#define LOOKS_MAX 64 /* in flight */
#define RETRY_FIRST_MS 10
#define RETRY_MAX_MS 160

struct receipt {
	struct caller *caller;
	struct result *result; /* its word is set once it is certain */
	/* The first message, or the first write, that is not confirmed: */
	const struct range *range, *end;
	uint64_t offset;
	struct bytes stamps;
	bool answered;
	bool lacking;   /* by the last answer */
	bool one_each;  /* it answers for one message at a time, as before 0.4.0
			 */
	bool no_values; /* likewise */
};

static bool is_complete(const struct receipt *r)
{
	return r->range == r->end && r->stamps.n == 0;
}

/* Fills in the next questions, and returns how many. */
static size_t next_looks(const struct receipt *r, struct msg_look v[LOOKS_MAX])
{
	size_t n = 0, max = r->one_each || r->stamps.n > 0 ? LOOKS_MAX : 1;
	struct bytes rest = r->stamps;

	for (struct record s; n < max && record_next(&rest, &s); n++) {
		v[n] = (struct msg_look){ .names_value = true,
					  .key = s.key,
					  .version = s.version };
		memcpy(&v[n].id, s.data.at, sizeof v->id);
	}
	for (; n < max && r->range < r->end &&
	       r->range->first + r->offset + n <= r->range->last;
	     n++)
		v[n] = (struct msg_look){ .names_message = true,
					  .origin = r->range->run,
					  .seq = r->range->first + r->offset +
						 n };
	return n;
}

/* Moves past the messages in `got`. That may cover many ranges, if another
 * program has published between them. */
static void advance(struct receipt *r, const struct range *got)
{
	for (; r->range < r->end; r->range++, r->offset = 0) {
		uint64_t next = r->range->first + r->offset;

		if (!identity_equal(&r->range->run, &got->run) ||
		    next < got->first || next > got->last)
			return;
		if (got->last < r->range->last) {
			r->offset = got->last + 1 - r->range->first;
			return;
		}
	}
}

/* Returns whether the view is that of the member, or of an absent machine that
 * has returned. */
static bool identify(struct member_record *m, const struct msg_view *v)
{
	if (m->state != MEMBER_ABSENT)
		return true;
	if (v->no_daemon || about_compare_names(m->about, v->about) != 0)
		return false;
	*m = (struct member_record){ .id = v->id };
	memcpy(m->about, v->about, sizeof m->about);
	return true;
}

static void take_view(struct receipt *r, const struct msg_look *look,
		      const struct msg_view *v)
{
	struct range got = { look->origin, look->seq,
			     v->says_through ? v->through
					     : look->seq - !v->holds_message };
	struct record confirmed;

	r->answered = true;
	r->result->no_daemon = v->no_daemon;
	if (!identify(&r->result->member, v)) {
		r->result->word = "absent";
	} else if (look->names_value ? v->no_daemon : v->sends_only) {
		r->result->word = "skipped";
	} else if (look->names_value) {
		r->no_values = !v->says_value;
		r->lacking |= !v->has_value;
		if (!r->lacking)
			(void)record_next(&r->stamps, &confirmed);
	} else {
		r->one_each = !v->says_through;
		r->lacking |= got.last < got.first;
		advance(r, &got);
	}
}

/* Asks the next questions. Returns false if the connection has failed. */
static bool ask(struct receipt *r, struct talk *t)
{
	int64_t deadline_ms = call_step_deadline(r->caller);
	struct msg_look looks[LOOKS_MAX];
	size_t n = next_looks(r, looks);
	bool good = true;

	r->lacking = false;
	for (size_t i = 0; i < n && good; i++)
		good = talk_send(t,
				 &(struct message){ .type = MSG_LOOK,
						    .look = looks[i] },
				 deadline_ms) == ERR_OK;
	for (size_t i = 0; i < n && good; i++) {
		struct message m = { 0 };

		good = talk_recv(t, &m, deadline_ms) == ERR_OK &&
		       m.type == MSG_VIEW;
		if (good)
			take_view(r, &looks[i], &m.view);
		message_clear(&m);
	}
	return good;
}

/* Look has no effect, so it is repeated, also over a restart of the member. */
static void ask_until_done(struct receipt *r, struct waker *w)
{
	int64_t deadline_ms = r->caller->request->deadline_ms;
	int pause_ms = RETRY_FIRST_MS;
	bool connected = false;
	struct talk t;

	while (!is_complete(r) && r->result->word == NULL && !r->no_values &&
	       clock_ms() < deadline_ms && !waker_stopped(w)) {
		if (!connected)
			connected = call_dial(r->caller, w,
					      &r->result->member.id.addr,
					      &t) == ERR_OK;
		if (connected && !ask(r, &t)) {
			talk_close(&t);
			connected = false;
		}
		if ((connected && !r->lacking) || r->no_values)
			continue;
		(void)waker_sleep(
			w, clock_ms() + clock_sooner(pause_ms,
						     clock_left(deadline_ms)));
		pause_ms = clock_sooner(2 * pause_ms, RETRY_MAX_MS);
	}
	if (connected)
		talk_close(&t);
}

void receipt_collect(struct caller *c, struct waker *w, struct result *out)
{
	const struct request *q = c->request;
	struct receipt r = { .caller = c, .result = out, .stamps = q->stamps };

	if (q->range_count > 0) {
		r.range = q->ranges;
		r.end = q->ranges + q->range_count;
	}
	ask_until_done(&r, w);
	if (out->word != NULL)
		return;
	if (r.no_values)
		call_query(c, w, out);
	else if (is_complete(&r))
		out->word = "ok";
	else if (out->member.state == MEMBER_ABSENT)
		out->word = "absent";
	else
		out->word = r.answered ? "unconfirmed" : "unreachable";
}
