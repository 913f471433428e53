/* Messages that people ask for by their id. */
#include "core/gossip/repair/repair.h"

#include <string.h>

#define FIND_TIMEOUT_MS 3000 /* a person is waiting */

static bool same(const struct find *q, const struct hash *id)
{
	return q->used && memcmp(&q->id, id, sizeof *id) == 0;
}

static void found(struct step *s, const struct hash *id, const struct slice *v)
{
	struct effect *e = effects_add(s->out, EF_FOUND);

	e->found.id = *id;
	e->found.v = *v;
}

static void end(struct step *s, struct find *q)
{
	q->used = false;
	s->g->finding--;
}

static void not_found(struct step *s, struct find *q)
{
	uint64_t dropped = s->out->dropped;

	effects_add(s->out, EF_NOT_FOUND)->found.id = q->id;
	/* Without memory for that it is said again at a tick: somebody waits
	 * for the answer. */
	if (s->out->dropped == dropped)
		end(s, q);
}

void find_begin(struct step *s, const struct hash *id)
{
	struct gossip *g = s->g;
	struct find *q = g->finds;
	struct slice held;
	struct message *m;

	if (store_by_id(&g->store, id, &held)) {
		found(s, id, &held);
		return;
	}
	while (q < g->finds + FINDS_CAP && q->used)
		q++;
	if (links_up(s->n) == 0 || q == g->finds + FINDS_CAP) {
		effects_add(s->out, EF_NOT_FOUND)->found.id = *id;
		return;
	}
	*q = (struct find){ .used = true,
			    .id = *id,
			    .asked = links_up(s->n),
			    .deadline_ms = s->now + FIND_TIMEOUT_MS };
	g->finding++;
	m = say(s, q->asked, MSG_GET_DATA);
	m->get_data.has_id = true;
	m->get_data.id = *id;
	s->n->stats.getdata_sent++;
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		if (q->asked & link_bit(i))
			s->g->links[i].asked_ms = s->now;
}

static void look_at(struct step *s, const struct slice *one)
{
	struct hash id = batch_id(one->batch, one->first);

	for (unsigned i = 0; i < FINDS_CAP; i++) {
		struct find *q = &s->g->finds[i];

		if (!same(q, &id))
			continue;
		end(s, q);
		found(s, &id, one);
	}
}

void find_came(struct step *s, const struct slice *v)
{
	/* Hashing costs more than all the rest. */
	for (uint64_t seq = v->first;
	     seq <= v->last && s->g->finding > 0; seq++)
		look_at(s, &(struct slice){ v->batch, seq, seq });
}

static void answered(struct step *s, struct find *q, uint8_t slot)
{
	q->asked = (link_set)(q->asked & ~link_bit(slot));
	if (q->asked == 0)
		not_found(s, q);
}

void find_denied(struct step *s, uint8_t slot, const struct hash *id)
{
	for (unsigned i = 0; i < FINDS_CAP; i++)
		if (same(&s->g->finds[i], id))
			answered(s, &s->g->finds[i], slot);
}

void find_link_down(struct step *s, uint8_t slot)
{
	for (unsigned i = 0; i < FINDS_CAP; i++) {
		struct find *q = &s->g->finds[i];

		if (q->used && (q->asked & link_bit(slot)) != 0)
			answered(s, q, slot);
	}
}

void find_tick(struct step *s)
{
	for (unsigned i = 0; i < FINDS_CAP; i++) {
		struct find *q = &s->g->finds[i];

		if (q->used && s->now >= q->deadline_ms)
			not_found(s, q);
	}
}

int64_t find_deadline(const struct step *s)
{
	int64_t due = NEVER_MS;

	for (unsigned i = 0; i < FINDS_CAP; i++)
		if (s->g->finds[i].used && s->g->finds[i].deadline_ms < due)
			due = s->g->finds[i].deadline_ms;
	return due;
}
