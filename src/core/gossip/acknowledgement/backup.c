/* While this daemon's journal fails, its messages count as safe only once a
 * neighbor's journal has them (R23). An ordinary acknowledgement proves only a
 * copy in memory, which a restart of all daemons loses.
 *
 * The daemon polls its neighbors with a Look that has `saved`. Their View says
 * how far they have the run, and which message is the first that is not in
 * their journal. A neighbor keeps no state for this, and a daemon whose journal
 * works never asks. */
#include "core/gossip/acknowledgement/acknowledgement.h"
#include "core/gossip/broadcast/broadcast.h"

/* The pause between polls doubles while they bring no progress. The first is a
 * fifth of the time for which a journal collects messages. The longest is not
 * tuned; it keeps a network of full disks quiet. */
constexpr int64_t PAUSE_FIRST_MS = 20;
constexpr int64_t PAUSE_MAX_MS = 30000;
/* Once the pause is this long, a neighbor that lacks the messages is evidently
 * not fetching them, and is sent them. */
constexpr int64_t PUSH_AFTER_MS = 500;
constexpr struct budget PUSH = { 256, 262144 };

static bool is_in_journal(const struct unsaved *u, const struct stored *e)
{
	bool is_written_again = e->place <= u->again && u->next != nullptr &&
				e->place >= u->next->place;

	return e->saved_bytes > 0 && e->place < u->writing && !is_written_again;
}

/* Returns the first stored message of the range that is not in the journal, or
 * 0. Evicted messages do not count, because a journal drops them too. */
static uint64_t first_unsaved(struct gossip *g, struct range v)
{
	const struct origin *r = origins_find(&g->origins, &v.run);
	struct span held;

	while (r != nullptr && v.first <= v.last &&
	       ranges_overlap(&r->held, v.first, v.last, &held)) {
		const struct stored *e = store_find(r, held.first);

		if (!is_in_journal(&g->store.unsaved, e))
			return held.first;
		v.first = e->v.last + 1;
	}
	return 0;
}

void backup_fill_view(const struct step *s, const struct msg_look *m,
		      struct msg_view *view)
{
	if (!m->saved || !m->names_message)
		return;
	if (!s->g->store.unsaved.enabled || s->g->backup.journal_fails)
		view->unsaved = m->seq;
	else
		view->unsaved =
			first_unsaved(s->g, (struct range){ m->origin, m->seq,
							    view->through });
}

/* --- the daemon whose journal fails --- */

/* Skips the messages that need no neighbor, and returns whether any remain. */
static bool is_open(struct gossip *g, struct backup_task *t)
{
	struct range rest = { t->range.run, t->saved + 1, t->range.last };
	uint64_t first = first_unsaved(g, rest);

	t->saved = first != 0 ? first - 1 : t->range.last;
	return first != 0;
}

/* Returns the task to ask about, or nullptr. The current task stays with a
 * former identity until the messages of that run are safe. */
static struct backup_task *next_task(struct step *s)
{
	struct backup *b = &s->g->backup;
	struct backup_task *t = &b->current;
	uint64_t saved = t->saved;
	bool waits;

	if (t->range.last != s->n->stats.published)
		backup_hurry(s);
	t->range.last = s->n->stats.published;
	waits = is_open(s->g, t);
	if (!waits && !identity_equal(&t->range.run, own_run(s->n))) {
		t->range.run = *own_run(s->n);
		t->saved = saved;
		waits = is_open(s->g, t);
	}
	if (is_open(s->g, &b->earlier))
		return &b->earlier;
	return waits ? t : nullptr;
}

static void ask_neighbors(struct step *s, const struct backup_task *t)
{
	link_set daemons = links_daemons(s->n) & links_witnesses(s->n);

	for (uint8_t i = 0; i < LINK_SLOTS; i++) {
		struct feed *l = &s->g->links[i];

		if ((daemons & link_bit(i)) == 0 || l->look_ms != 0)
			continue;
		l->look_ms = s->now;
		l->backup = (struct range){ t->range.run, t->saved + 1,
					    t->range.last };
		say(s, link_bit(i), MSG_LOOK)->look =
			(struct msg_look){ .names_message = true,
					   .origin = t->range.run,
					   .seq = t->saved + 1,
					   .saved = true };
	}
}

void backup_pump(struct step *s)
{
	struct backup *b = &s->g->backup;
	const struct backup_task *t = b->journal_fails ? next_task(s) : nullptr;

	if (t == nullptr) {
		b->pause_ms = 0;
		return;
	}
	if (b->pause_ms != 0 && s->now < b->due_ms)
		return;
	ask_neighbors(s, t);
	b->pause_ms = MIN(MAX(2 * b->pause_ms, PAUSE_FIRST_MS), PAUSE_MAX_MS);
	b->due_ms = s->now + b->pause_ms;
}

void backup_hurry(struct step *s)
{
	struct backup *b = &s->g->backup;

	b->pause_ms = MIN(b->pause_ms, PUSH_AFTER_MS);
	b->due_ms = MIN(b->due_ms, s->now + PUSH_AFTER_MS);
}

void backup_set_journal_fails(struct step *s, bool fails)
{
	s->g->backup.journal_fails = fails;
	backup_pump(s);
}

bool backup_has(struct gossip *g, const struct range *r)
{
	const struct backup_task *t = &g->backup.earlier;
	struct range rest = *r;

	if (identity_equal(&r->run, &t->range.run) &&
	    r->first >= t->range.first)
		rest.first = MAX(r->first, t->saved + 1);
	return first_unsaved(g, rest) == 0;
}

void backup_begin(struct step *s, const struct range *r)
{
	struct backup *b = &s->g->backup;

	if (is_open(s->g, &b->earlier))
		return;
	b->earlier = (struct backup_task){ *r, r->first - 1 };
	backup_hurry(s);
	backup_pump(s);
}

static void note_saved(struct step *s, struct backup_task *t,
		       const struct range *asked, uint64_t saved)
{
	struct backup *b = &s->g->backup;

	if (!identity_equal(&asked->run, &t->range.run) ||
	    asked->first > t->saved + 1 || saved <= t->saved)
		return;
	t->saved = MIN(saved, t->range.last);
	b->pause_ms = MIN(b->pause_ms, PAUSE_FIRST_MS);
	b->due_ms = MIN(b->due_ms, s->now + PAUSE_FIRST_MS);
}

/* Sends the messages to a neighbor that lacks them, for example because it has
 * catch_up = no. Unacknowledged ones are left to sync.c, which spares a slow
 * uplink. Old messages would look new if they arrived before their ages. */
static void push_missing(struct step *s, uint8_t slot, const struct range *v)
{
	const struct origin *r = origins_find(&s->g->origins, &v->run);
	struct span rest = { v->first, v->last };
	struct budget left = PUSH;
	uint64_t count = 1;

	if (r == nullptr || (tree_usable(s) & link_bit(slot)) == 0 ||
	    s->g->links[slot].walk.active)
		return;
	if (identity_equal(&v->run, own_run(s->n)))
		rest.last = MIN(rest.last, s->g->taken);
	for (; count > 0 && rest.first <= rest.last && left.messages > 0 &&
	       left.bytes > 0;
	     rest.first += count)
		count = gossip_resend(s, slot_set_of(slot), r, &rest, &left);
	s->g->links[slot].backup_pushed = rest.first - 1;
}

bool backup_on_view(struct step *s, uint8_t slot, const struct msg_view *m)
{
	struct backup *b = &s->g->backup;
	struct feed *l = &s->g->links[slot];
	struct range asked = l->backup;
	uint64_t saved =
		m->unsaved != 0 ? MIN(m->through, m->unsaved - 1) : m->through;

	if (asked.first == 0)
		return false;
	l->backup.first = 0;
	l->look_ms = 0;
	note_saved(s, &b->current, &asked, saved);
	note_saved(s, &b->earlier, &asked, saved);
	if (asked.first <= l->backup_pushed && saved == l->backup_pushed) {
		/* It has saved the last push, and again fetched nothing. */
		asked.first = saved + 1;
		push_missing(s, slot, &asked);
	} else if (m->through < asked.first && m->unsaved == 0 &&
		   b->pause_ms >= PUSH_AFTER_MS) {
		push_missing(s, slot, &asked);
	}
	return true;
}
