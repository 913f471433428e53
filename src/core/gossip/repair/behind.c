/* Decides what this peer does when neighbors have announced much more of a run
 * than it has: wait for a parent that lets it trail (trail.c), or leave a
 * parent that is slow itself. */
#include "core/gossip/broadcast/broadcast.h"
#include "core/gossip/repair/repair.h"

#include <sys/param.h>

#define MUCH_BYTES 262144      /* a smaller lag is normal */
#define OVERDUE_MS 400         /* a parent may be so far behind the others */
#define RESEND_MS 250          /* the time of a TCP retransmission */
#define CATCH_UP_BYTES 1048576 /* asked of one link at a time */

uint64_t behind_position(const struct origin *r)
{
	return r->trails && !r->fetched ? r->fed_seq
					: ranges_newest(&r->covered);
}

static uint64_t size_of_each(const struct stored *e)
{
	return store_size(&e->v) / slice_count(&e->v);
}

/* Estimates how much of the store the run's messages after `seq` take, up to
 * `last`. */
static uint64_t distance(const struct step *s, const struct origin *r,
			 uint64_t seq, uint64_t last)
{
	const struct store *store = &s->g->store;

	if (r->held_newest == NULL || last <= seq || !trail_is_possible(s))
		return 0;
	return MIN(last - seq, store->count_max) *
	       larger(size_of_each(r->held_newest),
		      store->bytes_max / store->count_max);
}

static uint64_t lag_of(const struct step *s, const struct origin *r)
{
	return distance(s, r, behind_position(r), r->announced);
}

/* An outbox can be on its way without any neighbor being slow. */
static bool is_overtaken(const struct step *s, uint64_t lag)
{
	return lag > larger(s->g->store.bytes_max / 2,
			    s->n->config->gossip.outbox_max);
}

static bool parent_is_slow(const struct step *s, const struct origin *r,
			   uint64_t lag)
{
	uint64_t much = MIN(s->g->store.bytes_max / 16,
			    s->n->config->gossip.outbox_max / 2);

	if (is_overtaken(s, lag))
		return true;
	/* A publisher cannot lag, so behind it this peer is the slow one. */
	return lag > much && s->now - r->awaited_ms > OVERDUE_MS &&
	       !identity_equal(&s->n->links[r->parent].info.id, &r->id);
}

/* A parent that has announced the messages either lets this peer trail, or
 * waits for a request. */
int64_t behind_patience_ms(const struct step *s, const struct origin *r,
			   bool announced)
{
	int64_t most_ms = s->n->config->gossip.ask_max_ms;
	int64_t ms = pull_ask_after(s->n);
	uint64_t lag = lag_of(s, r);

	if (!trail_is_possible(s))
		return ms;
	if (announced ? r->fetched : parent_is_slow(s, r, lag))
		return 0;
	if (lag <= MUCH_BYTES)
		return ms;
	return MAX(ms, r->trails ? most_ms : MIN(most_ms, ms + RESEND_MS));
}

/* One slow link makes TO1 longer than a fast stream takes to pass through the
 * store. And a peer that is sent nothing announces nothing, so its neighbors
 * would not know that they must wait for it. */
void behind_on_have(struct step *s, const struct origin *r, uint8_t slot,
		    uint64_t last)
{
	uint64_t far = s->g->store.bytes_max / FAR_PARTS;
	struct wants *w = &s->g->wants;
	struct want *t = wants_overlapping(w, &r->id, 1, last);
	struct span held;

	/* An answer ends far below `last`, so answers cannot go on forever. */
	if (ranges_span(&r->held, behind_position(r), &held) &&
	    distance(s, r, held.last, last) > far)
		have_say_held(s, slot, r, held.last);
	for (; t != NULL && distance(s, r, t->first, last) > far; t = t->next)
		if (t->graft && t->announced != 0 && t->tried == 0 &&
		    t->rounds == 0 && !t->in_line)
			wants_set_due(w, t, s->now);
}

void behind_on_news(struct step *s, struct origin *r, uint8_t slot,
		    bool announced)
{
	uint64_t lag = lag_of(s, r);
	bool trails = lag > MUCH_BYTES && (r->trails || announced);

	if (trails && !r->trails)
		r->eager &= link_bit(slot);
	r->trails = trails;
	if (lag <= MUCH_BYTES || r->fed_seq >= r->awaited) {
		r->awaited = r->announced;
		r->awaited_ms = s->now;
	}
	s->g->overtaken = is_overtaken(s, lag);
	s->g->catch_up_n =
		trails && r->fetched
			? CATCH_UP_BYTES / size_of_each(r->held_newest)
			: 0;
}
