#include "sim/away.h"

#include "sim/graph.h"
#include "sim/sim.h"

#include <stdlib.h>

#define AROUND_MS 5000 /* for messages in flight, and for detection */

static void note(struct sim *s, struct away *a, bool away)
{
	if (a->since_ms >= 0 &&
	    sim_now(s) - a->since_ms > s->peers.longest_away_ms)
		s->peers.longest_away_ms = sim_now(s) - a->since_ms;
	if (away == (a->since_ms >= 0))
		return;
	if (away) {
		a->since_ms = sim_now(s);
		return;
	}
	a->v = sim_grow(a->v, &a->cap, a->n + 1, sizeof *a->v);
	a->v[a->n++] =
		(struct span){ (uint64_t)a->since_ms, (uint64_t)sim_now(s) };
	a->since_ms = -1;
}

/* Returns the partition with the most living peers. */
static uint32_t largest(const struct sim *s, const uint32_t *part)
{
	uint32_t *sizes = sim_alloc(s->peers.n + 1, sizeof *sizes);
	uint32_t most = 0;

	for (uint32_t i = 0; i < s->peers.alive_n; i++) {
		uint32_t of = part[s->peers.alive[i]];

		if (++sizes[of] > sizes[most])
			most = of;
	}
	free(sizes);
	return most;
}

void away_look(struct sim *s)
{
	uint32_t *part = sim_alloc(s->peers.n + 1, sizeof *part);
	uint32_t most;

	graph_parts(s, true, part);
	most = largest(s, part);
	for (uint32_t i = 0; i < s->peers.alive_n; i++) {
		uint32_t peer = s->peers.alive[i];
		struct peer *p = &s->peers.v[peer];

		note(s, &p->away, part[peer] != most || check_choked(s, peer));
	}
	free(part);
}

static bool is_around(int64_t ms, int64_t from, int64_t to)
{
	return ms + AROUND_MS >= from && ms <= to + AROUND_MS;
}

bool away_at(const struct sim *s, uint32_t peer, int64_t ms)
{
	const struct away *a = &s->peers.v[peer].away;

	if (a->since_ms >= 0 && is_around(ms, a->since_ms, sim_now(s)))
		return true;
	for (size_t i = 0; i < a->n; i++)
		if (is_around(ms, (int64_t)a->v[i].first,
			      (int64_t)a->v[i].last))
			return true;
	return false;
}
