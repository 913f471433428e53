#include "core/tables/downtime.h"

#include <string.h>

/* Frees one entry by merging the two adjacent periods with the shortest uptime
 * between them. That uptime then counts as downtime, which errs on the safe
 * side: neighbors can only be told ages that are too low. */
static void merge_closest(struct downtimes *d)
{
	struct downtime *best = d->v, *end = d->v + d->n;

	for (struct downtime *p = d->v + 1; p + 1 < end; p++)
		if (p[1].from_ms - p->to_ms < best[1].from_ms - best->to_ms)
			best = p;
	best[1].from_ms = best->from_ms;
	best[1].refuted_ms += best->refuted_ms;
	memmove(best, best + 1, (size_t)(end - best - 1) * sizeof *best);
	d->n--;
}

void downtimes_add(struct downtimes *d, struct downtime next)
{
	/* Keep the periods sorted and disjoint, and refuted_ms within its
	 * period, even if they come from a damaged journal. */
	if (d->n > 0 && next.from_ms < d->v[d->n - 1].to_ms)
		next.from_ms = d->v[d->n - 1].to_ms;
	if (next.to_ms <= next.from_ms)
		return;
	if (next.refuted_ms < 0 || next.refuted_ms > next.to_ms - next.from_ms)
		next.refuted_ms = next.to_ms - next.from_ms;
	if (d->n == DOWNTIMES_MAX)
		merge_closest(d);
	d->v[d->n++] = next;
}

void downtimes_on_clock_set_back(struct downtimes *d, int64_t ms)
{
	/* Spread the clock correction over the periods, newest first. No
	 * period's refuted_ms may exceed its length. */
	for (size_t i = d->n; i-- > 0 && ms > 0;) {
		struct downtime *p = &d->v[i];
		int64_t left = p->to_ms - p->from_ms - p->refuted_ms;

		p->refuted_ms += ms < left ? ms : left;
		ms -= left;
	}
}

int64_t downtimes_proven_age(const struct downtimes *d, int64_t then_ms,
			     int64_t now_ms)
{
	int64_t age = then_ms < now_ms ? now_ms - then_ms : 0;

	/* Subtract the part of each period that lies after then_ms. */
	for (size_t i = d->n; i-- > 0 && d->v[i].to_ms > then_ms;)
		age -= d->v[i].to_ms -
		       (d->v[i].from_ms > then_ms ? d->v[i].from_ms : then_ms);
	return age > 0 ? age : 0;
}

int64_t downtimes_to_node_time(const struct downtimes *d, int64_t ms)
{
	/* Go through the periods newest first, because each subtraction may
	 * move `ms` before the end of an earlier one. */
	for (size_t i = d->n; i-- > 0 && d->v[i].to_ms > ms;)
		ms -= d->v[i].refuted_ms;
	return ms;
}
