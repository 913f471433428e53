#include "core/values/compare.h"

#include <string.h>

#define STALL_MS 2000
#define SPARE_IDS 65536 /* of a neighbor, beyond what the own table may need \
			 */

/* --- holdings --- */

static bool set_has(const uint8_t *set, size_t bucket)
{
	return (set[bucket / 8] >> bucket % 8 & 1) != 0;
}

/* Fills in the set of buckets that have these sums. */
static void find_equal(const struct value_table *t, const uint8_t *sums,
		       uint8_t set[BUCKET_SET_BYTES])
{
	static const struct hash zero;

	memset(set, 0, BUCKET_SET_BYTES);
	for (size_t b = 0; b < VALUE_BUCKETS; b++)
		if (memcmp(sums != NULL ? sums + b * HASH_BYTES : zero.b,
			   t->sums[b].b, HASH_BYTES) == 0)
			set[b / 8] |= (uint8_t)(1U << b % 8);
}

static bool is_full_set(const uint8_t *set)
{
	for (size_t i = 0; i < BUCKET_SET_BYTES; i++)
		if (set[i] != UINT8_MAX)
			return false;
	return true;
}

struct id_search {
	const struct holdings *in;
	const uint8_t *id;
};

static bool is_id(const void *ctx, uint32_t slot)
{
	const struct id_search *s = ctx;

	return memcmp(s->in->ids.data + (size_t)slot * SHORT_ID_BYTES, s->id,
		      SHORT_ID_BYTES) == 0;
}

static bool has_id(const struct value_table *t, const struct holdings *h,
		   const uint8_t *id)
{
	return h->ids.len > 0 &&
	       index_find(&h->index, hash_keyed(t->secret, id, SHORT_ID_BYTES),
			  is_id, &(struct id_search){ h, id }) != INDEX_NONE;
}

bool holdings_include(const struct value_table *t, const struct holdings *h,
		      const struct value *v)
{
	return set_has(h->equal, v->bucket) || has_id(t, h, v->id.b);
}

/* Adds the ids, as far as the limit and memory allow. */
static void add_ids(const struct value_table *t, struct holdings *h,
		    struct bytes ids)
{
	for (size_t at = 0; at + SHORT_ID_BYTES <= ids.n;
	     at += SHORT_ID_BYTES) {
		const uint8_t *id = ids.at + at;
		size_t count = h->ids.len / SHORT_ID_BYTES;

		if (has_id(t, h, id))
			continue;
		if (count >= t->bytes / VALUE_OVERHEAD + SPARE_IDS ||
		    !buf_reserve(&h->ids, SHORT_ID_BYTES) ||
		    index_put(&h->index,
			      hash_keyed(t->secret, id, SHORT_ID_BYTES),
			      (uint32_t)count) != ERR_OK)
			return;
		buf_add(&h->ids, id, SHORT_ID_BYTES);
	}
}

void holdings_clear(struct holdings *h)
{
	buf_free(&h->ids);
	index_free(&h->index);
	*h = (struct holdings){ 0 };
}

/* --- waiting --- */

void compare_note_progress(struct step *s, uint8_t slot)
{
	s->x->links[slot].stall_ms = s->now + STALL_MS;
}

static bool is_answering(struct step *s, uint8_t slot)
{
	return is_source(s, slot) && s->x->links[slot].awaited &&
	       waits_until(s, s->x->links[slot].stall_ms);
}

/* Returns whether the link waits while another neighbor sends its records, so
 * that not all neighbors send the same ones. Only a new table and the end that
 * has dialed wait: they are the ones that tend to be behind. */
static bool waits_for_others(struct step *s, uint8_t slot)
{
	if (s->x->table.complete && !s->n->links[slot].info.dialed)
		return false;
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		if (i != slot && s->x->links[i].list.begun &&
		    is_answering(s, i))
			return true;
	return false;
}

/* Returns whether the neighbor answers first, which mostly makes the tables
 * equal. A new table never does so for a complete one. */
static bool waits_for_answer(struct step *s, uint8_t slot)
{
	return s->n->links[slot].info.dialed &&
	       (s->x->links[slot].complete || !s->x->table.complete) &&
	       is_answering(s, slot);
}

/* --- the side that answers --- */

static struct hash total_of(const struct value_table *t)
{
	struct hash total = { 0 };

	for (size_t b = 0; b < VALUE_BUCKETS; b++)
		for (size_t i = 0; i < HASH_BYTES; i++)
			total.b[i] ^= t->sums[b].b[i];
	return total;
}

static struct bytes sums_of(const struct value_table *t)
{
	return (struct bytes){ t->sums[0].b, sizeof t->sums };
}

static void begin_sending(struct value_link *l)
{
	l->phase = PHASE_SENDING;
	l->position = is_full_set(l->has.equal) ? l->start : 0;
}

void compare_begin(struct step *s, uint8_t slot, const struct msg_sums *m)
{
	struct value_link *l = &s->x->links[slot];

	holdings_clear(&l->has);
	l->phase = PHASE_UNASKED;
	l->total = m->total;
	if (s->n->links[slot].ids)
		return;
	find_equal(&s->x->table, m->sums.n > 0 ? m->sums.at : NULL,
		   l->has.equal);
	l->start = s->x->table.serial;
	begin_sending(l);
}

void compare_ask(struct step *s, uint8_t slot)
{
	struct value_link *l = &s->x->links[slot];
	const struct value_table *t = &s->x->table;
	struct hash total = total_of(t);

	l->start = t->serial;
	if (t->bytes == 0 || memcmp(&total, &l->total, sizeof total) == 0) {
		memset(l->has.equal, UINT8_MAX, sizeof l->has.equal);
		begin_sending(l);
	} else if (!waits_for_others(s, slot) && !waits_for_answer(s, slot)) {
		say(s, link_bit(slot), MSG_GET_IDS)->ids =
			(struct msg_ids){ l->answers, sums_of(t) };
		l->phase = PHASE_ASKED;
	}
}

/* --- the side that is answered --- */

void compare_describe(const struct step *s, uint8_t slot, struct msg_sums *m)
{
	if (s->n->links[slot].ids)
		m->total = total_of(&s->x->table);
	else if (s->x->table.bytes > 0)
		m->sums = sums_of(&s->x->table);
}

/* Advances the list by one part, and returns its ids; none without memory. They
 * are counted first, so that they need one allocation. */
static struct bytes take_ids(struct step *s, struct id_list *list)
{
	const struct value_table *t = &s->x->table;
	uint32_t first = list->slot;
	const struct value *v;
	size_t n = 0;
	uint8_t *ids;

	for (; list->slot - first < SCAN_MAX &&
	       (v = table_at(t, list->slot)) != NULL;
	     list->slot++)
		n += set_has(list->equal, v->bucket) ? 0 : SHORT_ID_BYTES;
	ids = n > 0 ? effects_room(s->out, n) : NULL;
	for (size_t at = 0; ids != NULL && at < n;) {
		v = table_at(t, first++);
		if (set_has(list->equal, v->bucket))
			continue;
		memcpy(ids + at, v->id.b, SHORT_ID_BYTES);
		at += SHORT_ID_BYTES;
	}
	return (struct bytes){ ids, ids != NULL ? n : 0 };
}

void compare_list(struct step *s, uint8_t slot)
{
	struct value_link *l = &s->x->links[slot];
	struct id_list *list = &l->list;
	struct bytes ids;

	if (!list->begun && waits_for_others(s, slot))
		return;
	if (!list->begun)
		find_equal(&s->x->table, l->sums[0].b, list->equal);
	list->begun = true;
	compare_note_progress(s, slot);
	ids = take_ids(s, list);
	if (ids.n > 0)
		say(s, link_bit(slot), MSG_IDS)->ids =
			(struct msg_ids){ l->round, ids };
	list->wanted = !is_full_set(list->equal) &&
		       table_at(&s->x->table, list->slot) != NULL;
	if (!list->wanted)
		say(s, link_bit(slot), MSG_IDS_END)->ids =
			(struct msg_ids){ l->round,
					  { list->equal, sizeof list->equal } };
	note_queued(s, slot, ids.n, list->wanted);
}

/* Frames of an earlier round are ignored: new Sums have begun another. */
void compare_on_frame(struct step *s, uint8_t slot, const struct message *m)
{
	struct value_link *l = &s->x->links[slot];
	struct bytes bytes = m->ids.bytes;
	bool expected = l->phase == PHASE_ASKED && m->ids.round == l->answers;

	if (m->type == MSG_IDS && expected) {
		add_ids(&s->x->table, &l->has, bytes);
	} else if (m->type == MSG_IDS_END && expected) {
		if (bytes.n == sizeof l->has.equal)
			memcpy(l->has.equal, bytes.at, bytes.n);
		begin_sending(l);
	} else if (m->type == MSG_GET_IDS && m->ids.round == l->round &&
		   l->awaited && !l->list.begun) {
		memset(l->sums, 0, sizeof l->sums);
		if (bytes.n == sizeof l->sums)
			memcpy(l->sums, bytes.at, bytes.n);
		l->list.wanted = true;
	}
}
