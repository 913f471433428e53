#include "core/transfer/search.h"

#include "core/transfer/pieces.h"

#include <sys/param.h>

#define PAUSE_MS INT64_C(100) /* between rounds; it doubles */
#define PAUSE_MAX_MS 600000
#define PAUSE_AWAITED_MS 2000
#define PAUSE_CONNECTED_MS 10000
#define DOUBLINGS_MAX 16U
#define STALE_ROUNDS 6U
#define STALE_MS                                                     \
	INT64_C(2000) /* between later rounds, of all files together \
		       */
#define STALE_BURST 16
#define STALL_MS 500 /* for each known machine, so that few ask the writer */
#define STALL_AWAITED_MS 5000
#define CHANGE_MS INT64_C(5000) /* it doubles */
#define GROWTH_ROUND_TRIPS 10   /* until a window can show a line to be fast */

void search_add(struct search *s, const struct addr *a)
{
	for (unsigned i = 0; i < s->queued; i++)
		if (addr_equal(&s->queue[i], a))
			return;
	if (s->queued < LINK_SLOTS)
		s->queue[s->queued++] = *a;
}

/* Takes an address from the queue: direct ones before relayed ones, neighbors
 * at random, and machines in their order, which begins with the writer. */
static struct addr take(struct search *s, struct rng *rng)
{
	unsigned first = s->stage == SEARCH_NEIGHBORS
				 ? (unsigned)rng_below(rng, s->queued)
				 : 0;
	unsigned i = first;
	struct addr a;

	while (i < first + s->queued &&
	       addr_is_relayed(&s->queue[i % s->queued]))
		i++;
	i %= s->queued;
	a = s->queue[i];
	s->queue[i] = s->queue[--s->queued];
	return a;
}

/* Returns when to look beyond the neighbors. */
static int64_t widen_ms(const struct search *s, const struct search_facts *f)
{
	if (s->misled ||
	    (f->connections == 0 && !s->company && s->failures > 0))
		return f->now_ms;
	return s->progress_ms +
	       (f->awaited ? MIN(s->stall_ms, STALL_AWAITED_MS) : s->stall_ms);
}

static void end_round(struct search *s, const struct search_facts *f)
{
	int64_t pause_ms = PAUSE_MS << MIN(s->failures, DOUBLINGS_MAX);

	pause_ms = MIN(pause_ms, PAUSE_MAX_MS);
	if (f->connections > 0)
		pause_ms = MIN(pause_ms, PAUSE_CONNECTED_MS);
	else if (f->awaited)
		pause_ms = MIN(pause_ms, PAUSE_AWAITED_MS);
	s->due_ms = f->now_ms + pause_ms;
	s->stage = SEARCH_WAIT;
	s->failures++;
}

enum search_step search_next(struct search *s, const struct search_facts *f,
			     int64_t *budget_ms, struct rng *rng,
			     struct addr *out)
{
	if (f->connections >= (f->fast ? SOURCES_MAX : 1))
		return SEARCH_WAIT;
	if (s->queued > 0) {
		*out = take(s, rng);
		return SEARCH_DIAL;
	}
	if (f->unanswered > 0 || f->now_ms < s->due_ms)
		return SEARCH_WAIT;
	if (s->stall_ms == 0)
		s->stall_ms = rng_between(
			rng, STALL_MS, STALL_MS * (int64_t)(f->machines + 1));
	if (s->stage == SEARCH_WAIT) {
		if (s->failures >= STALE_ROUNDS && f->connections == 0 &&
		    !f->awaited)
			*budget_ms = STALE_MS +
				     MAX(*budget_ms,
					 f->now_ms - STALE_BURST * STALE_MS);
		s->company = false;
		s->round_ms = f->now_ms;
		s->stage = SEARCH_NEIGHBORS;
	} else if (s->stage == SEARCH_NEIGHBORS &&
		   f->now_ms >= widen_ms(s, f)) {
		s->misled = false;
		s->stage = SEARCH_MACHINES;
	} else {
		end_round(s, f);
	}
	return s->stage;
}

void search_succeeded(struct search *s)
{
	s->failures = 0;
	s->due_ms = 0;
}

bool search_wants_change(struct search *s, int64_t drawing_ms)
{
	bool due = drawing_ms - GROWTH_ROUND_TRIPS * s->rtt_ms >=
		   CHANGE_MS << MIN(s->changes, DOUBLINGS_MAX);

	s->changes += due;
	return due;
}

int64_t search_due_ms(const struct search *s, bool awaited, int64_t budget_ms)
{
	if (s->stage != SEARCH_WAIT || awaited || s->failures < STALE_ROUNDS)
		return s->due_ms;
	return MAX(s->due_ms, budget_ms);
}

/* A round is finished first. Then the fewest failures win, and the latest file;
 * those with many failures take turns. */
bool search_precedes(const struct search *a, const struct search *b)
{
	unsigned x =
		a->stage == SEARCH_WAIT ? MIN(a->failures, STALE_ROUNDS) : 0;
	unsigned y =
		b->stage == SEARCH_WAIT ? MIN(b->failures, STALE_ROUNDS) : 0;

	if (x != y)
		return x < y;
	return x < STALE_ROUNDS ? a->round_ms > b->round_ms
				: a->round_ms < b->round_ms;
}
