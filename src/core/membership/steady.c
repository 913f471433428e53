/* Decides when a relayed daemon may skip a rotation, because nothing suggests a
 * partition that the rotation would heal (R6). */
#include "core/membership/membership.h"

#include <limits.h>
#include <sys/param.h>

#define CALM_RENEWALS 5 /* without a disturbance, before a daemon is steady */
#define ROTATE_EVERY 10 /* renewals of a steady relayed daemon */

/* Returns the hops from that neighbor to a direct peer, or UINT_MAX. */
static unsigned distance(const struct link_state *l)
{
	if (l->up && !addr_is_relayed(&l->info.id.addr))
		return 0;
	return l->up && l->keeper_hops > 0 ? l->keeper_hops : UINT_MAX;
}

/* Only the nearest neighbors count, so that reports cannot form a cycle. */
static bool is_upstream_steady(const struct neighbors *n)
{
	unsigned least = UINT_MAX;

	for (unsigned i = 0; i < LINK_SLOTS; i++)
		least = MIN(least, distance(&n->links[i]));
	for (unsigned i = 0; i < LINK_SLOTS; i++)
		if (distance(&n->links[i]) == least && !n->links[i].steady)
			return false;
	return least != UINT_MAX;
}

/* Daemons that programs separate exchange values only when they meet (R25). */
static bool has_only_daemons_in_backbone(const struct neighbors *n)
{
	for (unsigned i = 0; i < LINK_SLOTS; i++)
		if (n->links[i].up && n->links[i].backbone &&
		    !n->links[i].values)
			return false;
	return true;
}

bool steady_holds(const struct step *s)
{
	if (s->m->registration.calm < CALM_RENEWALS)
		return false;
	if (addr_is_relayed(&s->n->self.addr))
		return is_upstream_steady(s->n);
	return backbone_is_member(s) && has_only_daemons_in_backbone(s->n);
}

/* The incarnation keeps daemons that were disturbed together out of step. */
bool steady_count_renewal(struct step *s)
{
	uint64_t turn = ++s->m->registration.calm + s->n->self.incarnation;

	return addr_is_relayed(&s->n->self.addr) && steady_holds(s) &&
	       turn % ROTATE_EVERY != 0;
}
