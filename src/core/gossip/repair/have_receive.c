/* Handles a neighbor's announcement of messages, the Have frame (R9). Missing
 * messages are scheduled for fetching, unless catch_up = no skips them as
 * old. */
#include "core/gossip/repair/repair.h"
#include "core/gossip/broadcast/broadcast.h"
#include "core/gossip/loss_reports/loss_reports.h"
#include "core/gossip/store/retention.h"

/* Returns whether to skip the announced messages as old, with catch_up = no and
 * a neighbor that sends no ages. That applies until the first neighbor with any
 * messages has announced its whole store. Old messages that others announce
 * later are fetched, but not delivered. */
static bool announces_old_messages(struct step *s, uint8_t slot,
				   const struct msg_have *m)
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

/* Skips the run's messages up to v->last, including earlier ones that other
 * neighbors may hold. Returns false if the run's ages are known and decide
 * instead, or when out of memory. */
static bool skip_old_messages(struct step *s, const struct range *v)
{
	struct origin *r = gossip_record(s, &v->run);

	if (r == NULL || r->dated)
		return false;
	r->start = larger(r->start, v->last);
	ages_skip_messages_up_to(s, r, v->last);
	return true;
}

/* Records that the neighbor has its own source for the run. A neighbor to which
 * this peer forwards the run does not count. */
static void record_alternative_source(struct origin *r, uint8_t slot)
{
	if ((r->eager & link_bit(slot)) == 0)
		r->heard = (link_set)(r->heard | link_bit(slot));
}

static bool is_last_range_of_run(const struct range_list *list, size_t i)
{
	return i + 1 == list->n ||
	       !identity_equal(&list->v[i].run, &list->v[i + 1].run);
}

void have_receive(struct step *s, uint8_t slot, const struct msg_have *m)
{
	struct announcement a = { .link = slot, .graft = !m->all };
	bool history = announces_old_messages(s, slot, m), bad = false,
	     refused = false;
	unsigned looks = LOOKS;

	for (size_t i = 0; i < m->ranges.n; i++) {
		const struct range *v = &m->ranges.v[i];
		struct origin *r = origins_find(&s->g->origins, &v->run);
		struct range left = *v;

		/* Wait for the broadcast to bring new messages, unless this
		 * peer is fetching the run's backlog: then nothing arrives
		 * unrequested. */
		a.due_ms = s->now;
		if (!m->all && (r == NULL || !r->fetched || !r->trails))
			a.due_ms += pull_ask_after(s->n);
		if (r != NULL) {
			r->announced = larger(r->announced, v->last);
			record_alternative_source(r, slot);
			have_known(s, r, v->first, v->last, slot);
			settled_note(r, slot, v->first, v->last);
			trail_on_have(s, slot, r, v->last);
		}
		if (identity_equal(&v->run, own_run(s->n)))
			bad |= v->last > s->n->stats.published;
		else if (!(history && skip_old_messages(s, v)) &&
			 !pull_announce(s, &left, &a, &looks)) {
			refused = true;
			want_backlog_add(s, slot, &left, a.graft);
		}
		if (r != NULL && !m->all && is_last_range_of_run(&m->ranges, i))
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
