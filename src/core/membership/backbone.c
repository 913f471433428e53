/* Keeps the members that can be dialed linked to each other, however many
 * others there are, and limits the links to relayed members (R28). */
#include "core/membership/membership.h"

#define OUTER_COUNTED 2    /* links outside the backbone that count as dials */
#define RELAYED_ACCEPTED 8 /* relayed neighbors; more only if urgent */

static unsigned count_backbone(const struct neighbors *n)
{
	unsigned count = 0;

	for (unsigned i = 0; i < LINK_SLOTS; i++)
		count += n->links[i].up && n->links[i].backbone;
	return count;
}

static unsigned count_relayed(const struct neighbors *n)
{
	unsigned count = 0;

	for (unsigned i = 0; i < LINK_SLOTS; i++)
		count += n->links[i].up &&
			 addr_is_relayed(&n->links[i].info.id.addr);
	return count;
}

static unsigned count_fallback(const struct neighbors *n)
{
	unsigned count = 0;

	for (unsigned i = 0; i < LINK_SLOTS; i++)
		count += n->links[i].up && n->links[i].fallback;
	return count;
}

unsigned backbone_dials(const struct neighbors *n, const struct addr *who)
{
	unsigned dials = (unsigned)n->config->overlay.dials;

	return addr_is_relayed(who) ? (dials + 1) / 2 : dials;
}

int backbone_surplus(const struct neighbors *n)
{
	return (int)count_backbone(n) - (int)backbone_dials(n, &n->self.addr);
}

/* A relayed member counts its own dials, or its backbone links. Two links of
 * any kind would let three such members form an island, and so would fallback
 * links. */
unsigned backbone_links_counted(const struct neighbors *n)
{
	unsigned inner = count_backbone(n), outer = links_count(n) - inner;
	unsigned dialed = links_dialed(n) - count_fallback(n);

	if (addr_is_relayed(&n->self.addr))
		return inner > dialed ? inner : dialed;
	return inner + (outer < OUTER_COUNTED ? outer : OUTER_COUNTED);
}

/* Until a seed answers, an inbound link shows that this peer can be dialed. */
bool backbone_is_member(const struct step *s)
{
	const struct registration *g = &s->m->registration;

	return g->trial.reached != 0 ||
	       (g->period_ms == 0 && links_count(s->n) > links_dialed(s->n));
}

bool backbone_may_fall_back(const struct step *s)
{
	const struct dial *dials = s->m->overlay.dials;
	unsigned want = backbone_dials(s->n, &s->n->self.addr);
	unsigned count = count_fallback(s->n);

	for (unsigned i = 0; i < DIALS_CAP; i++)
		count += dials[i].used && dials[i].purpose == DIAL_LAN;
	return count < want && backbone_links_counted(s->n) < want;
}

bool backbone_may_dial(const struct step *s, const struct addr *a)
{
	const struct dial *dials = s->m->overlay.dials;
	unsigned count;

	if (!addr_is_relayed(a))
		return true;
	if (links_count(s->n) >= s->n->config->overlay.links_max)
		return false;
	if (addr_is_relayed(&s->n->self.addr))
		return backbone_surplus(s->n) < 0 &&
		       (s->m->registration.registered != 0 ||
			backbone_may_fall_back(s));
	count = count_relayed(s->n);
	for (unsigned i = 0; i < DIALS_CAP; i++)
		count += dials[i].used && addr_is_relayed(&dials[i].to.addr);
	return count < OUTER_COUNTED;
}

bool backbone_may_accept(const struct neighbors *n, const struct addr *a)
{
	return !addr_is_relayed(a) || count_relayed(n) < RELAYED_ACCEPTED;
}

void backbone_note_listed(struct neighbors *n, const struct addr *a)
{
	uint8_t slot = links_by_addr(n, a);

	if (slot != LINK_NONE && !addr_is_relayed(a))
		n->links[slot].backbone = true;
}
