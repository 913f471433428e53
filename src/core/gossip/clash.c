/* Detects that an earlier process published under this run's identity (R24).
 * That happens when a disk is restored and the clock repeats itself, or when a
 * virtual machine resumes twice from one snapshot. All peers would drop the new
 * messages as duplicates. */
#include "core/gossip/gossip.h"

#define SLACK_MS 100
#define DRIFT 500 /* two clocks differ by at most one part in so many */

/* Returns the highest seq after `floor` that the neighbor knew before this
 * process published it, or 0. */
static uint64_t last_foreign(const struct step *s, const struct origin *own,
			     const struct run_ages *a, uint64_t floor)
{
	for (size_t i = a->n; i-- > 0 && a->stamps[i].seq > floor;) {
		struct stamp m = a->stamps[i];
		const struct stored *e =
			own != NULL ? store_find(own, m.seq) : NULL;

		if (m.seq > s->n->stats.published ||
		    (e != NULL &&
		     s->now - e->came.at_ms + SLACK_MS < m.ms - m.ms / DRIFT))
			return m.seq;
	}
	return 0;
}

static void rename_run(struct step *s, struct origin *own)
{
	struct identity next = *own_run(s->n);

	if (own != NULL)
		own->pinned = false;
	do
		next.incarnation += 1 + rng_below(&s->n->rng, INCARNATION_STEP);
	while (origins_find(&s->g->origins, &next) != NULL);
	s->n->run = next;
	s->g->resent_to = s->n->stats.published;
}

/* Before the first links, `taken` proves nothing: a single machine sets it. */
bool clash_check(struct step *s, const struct run_ages *a)
{
	struct origin *own = origins_find(&s->g->origins, &a->run);
	uint64_t floor = s->now < s->g->history_ms ? 0 : s->g->taken;
	uint64_t last = last_foreign(s, own, a, floor);
	uint64_t published = s->n->stats.published;

	if (last == 0)
		return false;
	effects_add(s->out, EF_RENAMED)->lost =
		(struct range){ a->run, floor + 1,
				last < published ? last : published };
	rename_run(s, own);
	return true;
}
