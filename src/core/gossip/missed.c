/* Runs of which nobody has anything any more.
 *
 * What is left of a run shows what is missing of it, but a run that fell out of
 * every store leaves nothing, unless `ages` name it.
 * So a neighbor says with the last part of its
 * whole store for how long such runs have been over. A user who was away for
 * longer has missed something, if all neighbors say so: what one of them has
 * is fetched from there. */
#include "core/gossip/gossip.h"

#define LOOK_MS 1000  /* after the first link: the others are there by then */
#define SLACK_MS 1000 /* a message does not come everywhere at once */

void missed_link_up(struct step *s)
{
	struct missed *m = &s->g->missed;

	if (m->look_ms != 0)
		return;
	m->begun_ms = s->now;
	m->look_ms = s->now + LOOK_MS;
}

/* Before it has looked itself, a peer may lack anything that was said before it
 * came. */
void missed_say(const struct step *s, uint8_t slot, struct msg_have *m)
{
	int64_t gone_ms = s->n->links[slot].ages ? s->g->store.unnamed_ms
						 : s->g->store.gone_ms;
	bool looked = s->g->missed.look_ms == NEVER_MS;

	m->says_gone = !looked || gone_ms != STORE_NOTHING_GONE;
	if (!looked || !m->says_gone)
		return;
	m->gone_ms = larger((uint64_t)ages_since(s, gone_ms), 1);
}

void missed_on_have(struct step *s, uint8_t slot, const struct msg_have *m)
{
	struct feed *l = &s->g->links[slot];

	if (!m->all)
		return;
	l->telling = m->more;
	s->g->missed.told |= !m->more;
	l->told = !m->more && (!m->says_gone || m->gone_ms != 0);
	l->gone_ms = m->says_gone ? s->now - (int64_t)m->gone_ms
				  : STORE_NOTHING_GONE;
}

/* Until when what is gone at all neighbors came; STORE_NOTHING_GONE if one of
 * them lacks nothing, or nobody has told anything. */
static int64_t gone_everywhere(const struct step *s)
{
	int64_t gone_ms = INT64_MAX;

	for (unsigned i = 0; i < LINK_SLOTS; i++) {
		const struct feed *l = &s->g->links[i];

		if (s->n->links[i].up && l->told && l->gone_ms < gone_ms)
			gone_ms = l->gone_ms;
	}
	return gone_ms != INT64_MAX ? gone_ms : STORE_NOTHING_GONE;
}

static bool is_being_told(const struct step *s)
{
	for (unsigned i = 0; i < LINK_SLOTS; i++)
		if (s->n->links[i].up && s->g->links[i].telling)
			return true;
	return false;
}

/* What was gone before we came we never had, and say so, too; or who asks only
 * newcomers would hear of nothing. */
static void look(struct step *s)
{
	int64_t gone_ms = gone_everywhere(s);
	struct effect *e;

	if (gone_ms == STORE_NOTHING_GONE)
		return;
	store_note_unnamed(&s->g->store, gone_ms < s->g->missed.begun_ms
						 ? gone_ms
						 : s->g->missed.begun_ms);
	if (s->g->taken_since == 0 ||
	    gone_ms - SLACK_MS <= s->g->missed.taken_ms)
		return;
	e = effects_add(s->out, EF_MISSED);
	e->missed.from_ms = s->g->missed.taken_ms;
	e->missed.to_ms = gone_ms;
}

void missed_tick(struct step *s)
{
	struct missed *m = &s->g->missed;

	if (m->look_ms == 0 || s->now < m->look_ms)
		return;
	m->look_ms = is_being_told(s) ? s->now + LOOK_MS : NEVER_MS;
	if (m->look_ms == NEVER_MS)
		look(s);
}
