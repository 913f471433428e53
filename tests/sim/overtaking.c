#include "sim/overtaking.h"

#include "core/node_parts.h"
#include "sim/sim.h"

#define AHEAD 4096 /* as far as a neighbor warns of larger messages */

/* A hole that nobody has announced may have been noted after the request. */
static void check_range(struct sim *s, uint32_t peer, link_set to,
			const struct range *v)
{
	const struct wants *w = &s->peers.v[peer].node->g.wants;
	const struct want *t = wants_overlapping(w, &v->run, 1, v->last);

	while (t != NULL && (t->asked == LINK_NONE ? t->announced == 0
						   : link_bit(t->asked) == to))
		t = t->next;
	if (t == NULL || t->first > v->last)
		return;
	if (t->asked == LINK_NONE || v->last - t->first >= AHEAD)
		check_failed(s, "R10",
			     "peer %u overtakes seq %llu with a wide request "
			     "up to %llu",
			     peer, (unsigned long long)t->first,
			     (unsigned long long)v->last);
}

/* Only answers are looked at, because other steps can also move earlier
 * requests. A request with a limit is wide at least in its last range. */
void overtaking_check(struct sim *s, uint32_t peer, const struct event *ev)
{
	for (size_t i = 0; ev->kind == EV_MESSAGES && i < s->effects.n; i++) {
		const struct effect *e = &s->effects.v[i];
		const struct msg_get_data *m = &e->say.get_data;

		if (e->kind == EF_SAY && e->say.type == MSG_GET_DATA &&
		    m->limit != 0 && !m->graft)
			check_range(s, peer, e->links,
				    &m->ranges.v[m->ranges.n - 1]);
	}
}
