/* What neighbors say that they have (R9): it is noted as wanted, unless it is
 * history that the user does not want. */
#include "core/gossip/repair/repair.h"
#include "core/gossip/broadcast/broadcast.h"
#include "core/gossip/loss_reports/loss_reports.h"
#include "core/gossip/store/retention.h"

/* catch_up = no, with neighbors that send no ages: history is what the first
 * one that holds anything announces, to its last part, and what others announce
 * meanwhile. What only others hold is fetched, but not delivered. */
static bool is_history(struct step *s, uint8_t slot, const struct msg_have *m)
{
	struct gossip *g = s->g;

	if (s->n->config->gossip.catch_up || g->history_over || !m->all ||
	    g->guarantee.takes_over || s->n->links[slot].ages ||
	    g->guarantee.earliest_ms < g->guarantee.since_ms)
		return false;
	if (s->now > g->history_ms) {
		g->history_over = true;
		return false;
	}
	if (g->history_link == LINK_NONE && m->ranges.n > 0)
		g->history_link = slot;
	if (g->history_link == slot && !m->more)
		g->history_over = true;
	return true;
}

/* With what came before it: others may hold more of that. False: the ages of
 * the run are known, and decide instead. */
static bool skip(struct step *s, const struct range *v)
{
	struct origin *r = gossip_record(s, &v->run);

	if (r == NULL || r->dated)
		return false;
	r->start = larger(r->start, v->last);
	ages_skip(s, r, v->last);
	return true;
}

/* Those that are sent it say so, too, but have it from us. */
static void note_heard(struct origin *r, uint8_t slot)
{
	if ((r->eager & link_bit(slot)) == 0)
		r->heard = (link_set)(r->heard | link_bit(slot));
}

static bool ends_run(const struct range_list *list, size_t i)
{
	return i + 1 == list->n ||
	       !identity_equal(&list->v[i].run, &list->v[i + 1].run);
}

void have_receive(struct step *s, uint8_t slot, const struct msg_have *m)
{
	struct announcement a = { .link = slot, .graft = !m->all };
	bool history = is_history(s, slot, m), bad = false, refused = false;
	unsigned looks = LOOKS;

	for (size_t i = 0; i < m->ranges.n; i++) {
		const struct range *v = &m->ranges.v[i];
		struct origin *r = origins_find(&s->g->origins, &v->run);
		struct range left = *v;

		/* While this peer fetches a backlog, nothing comes by itself.
		 */
		a.due_ms = s->now;
		if (!m->all && (r == NULL || !r->fetched || !r->trails))
			a.due_ms += pull_ask_after(s->n);
		if (r != NULL) {
			r->announced = larger(r->announced, v->last);
			note_heard(r, slot);
			have_known(s, r, v->first, v->last, slot);
			settled_note(r, slot, v->first, v->last);
			trail_on_have(s, slot, r, v->last);
		}
		if (identity_equal(&v->run, own_run(s->n)))
			bad |= v->last > s->n->stats.published;
		else if (!(history && skip(s, v)) &&
			 !pull_announce(s, &left, &a, &looks)) {
			refused = true;
			want_backlog_add(s, slot, &left, a.graft);
		}
		if (r != NULL && !m->all && ends_run(&m->ranges, i))
			behind_on_have(s, r, slot, v->last);
	}
	s->g->links[slot].have_ms = s->now;
	s->n->stats.rejected += bad || refused;
	if (s->g->resumes && m->all && !m->more && m->ranges.n > 0) {
		s->g->resumes = false;
		wants_hurry(&s->g->wants, s->now);
	}
	trail_update(s, slot);
	pull_pump(s);
}
