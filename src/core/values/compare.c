#include "core/values/compare.h"

#include <string.h>

#define TURN_FIRST_MS 1000   /* for a neighbor to answer; the next gets twice */
#define TURN_PINGS 4         /* prompt pings that end an overdue turn */
#define ANSWER_PART_MS 30000 /* the longest that a slow part may take */
#define CELLS_MIN_KEYS 8192  /* in a smaller table, cells save nothing */
#define SPARE_IDS 65536 /* ids kept of a neighbor, beyond our table's size */

/* --- holdings --- */

static bool set_has(const uint8_t *set, size_t bucket)
{
	return (set[bucket / 8] >> bucket % 8 & 1) != 0;
}

static void set_add(uint8_t *set, size_t bit)
{
	set[bit / 8] |= (uint8_t)(1U << bit % 8);
}

static bool is_covered(const uint8_t *buckets, const uint8_t *cells,
		       const struct value *v)
{
	return set_has(buckets, v->bucket) ||
	       set_has(cells, (size_t)v->bucket * BUCKET_CELLS + v->cell);
}

static void keep_sums(struct value_link *l, struct bytes sums)
{
	memset(l->sums, 0, sizeof l->sums);
	if (sums.n == sizeof l->sums)
		memcpy(l->sums, sums.at, sums.n);
}

/* Fills in the set of buckets that have the neighbor's sums. */
static void find_equal(const struct value_table *t, const struct value_link *l,
		       uint8_t set[BUCKET_SET_BYTES])
{
	memset(set, 0, BUCKET_SET_BYTES);
	for (size_t b = 0; b < VALUE_BUCKETS; b++)
		if (memcmp(&l->sums[b], &t->sums[b], HASH_BYTES) == 0)
			set_add(set, b);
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

/* The neighbor may lack any change since the comparison, unless it has sent or
 * listed that change. On a link without ids, only the bucket sums tell what it
 * has. */
bool compare_is_needed(const struct step *s, uint8_t slot,
		       const struct value *v)
{
	const struct value_link *l = &s->x->links[slot];
	const struct value_table *t = &s->x->table;

	if (v->serial > l->start && v->from == slot)
		return false;
	if (!s->n->links[slot].ids)
		return memcmp(&t->sums[v->bucket], &l->sums[v->bucket],
			      sizeof(struct hash)) != 0;
	return (v->serial > l->start ||
		!is_covered(l->has.equal, l->has.cells, v)) &&
	       !has_id(t, &l->has, v->id.b);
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

/* --- order --- */

/* Returns whether this end is likely to be behind, and so lets the neighbor
 * answer first, which mostly makes the tables equal. Both ends decide from the
 * same Sums, so only one of them waits. */
static bool is_behind(const struct step *s, uint8_t slot)
{
	const struct value_link *l = &s->x->links[slot];

	if (!is_source(s, slot) || !l->awaited)
		return false;
	if (l->complete != l->told_complete)
		return l->complete;
	if (l->current != l->told_current)
		return l->current;
	return s->n->links[slot].info.dialed;
}

static bool is_pending(const struct step *s, uint8_t slot)
{
	const struct id_list *list = &s->x->links[slot].list;

	return list->wanted && !list->begun && has_values(s, slot);
}

static void begin_list(struct step *s, uint8_t slot)
{
	struct value_link *l = &s->x->links[slot];
	struct id_list *list = &l->list;

	find_equal(&s->x->table, l, list->equal);
	list->begun = true;
	list->refining = l->bulk && !is_full_set(list->equal) &&
			 table_at(&s->x->table, CELLS_MIN_KEYS) != NULL;
	list->wanted = !list->refining;
	if (list->refining)
		say(s, link_bit(slot), MSG_GET_CELLS)->ids =
			(struct msg_ids){ l->round,
					  { list->equal, sizeof list->equal } };
}

/* Returns whether a turn goes on because our own answer may carry bulk. That
 * neighbor relays it to the others, which then need no copy, and do not send
 * the records that it replaces. */
static bool is_answering(const struct step *s, uint8_t slot)
{
	const struct value_link *l = &s->x->links[slot];
	bool open = l->ready && l->answers != 0;
	int64_t from_ms = open ? MAX(s->x->turn_end_ms, l->progress_ms) : 0;

	from_ms = MAX(from_ms, l->answer_ms);
	return has_values(s, slot) && l->list.in_turn && s->x->last_bulk != 0 &&
	       from_ms != 0 && s->now < from_ms + ANSWER_PART_MS;
}

/* Neighbors that are ahead answer one at a time, or each would send the same
 * records. A turn lasts for a time that doubles, and then while parts arrive or
 * this machine's uplink is busy. So only a slow or stalled neighbor gives way.
 * The next list includes what has arrived by then. */
uint8_t compare_schedule(struct step *s)
{
	struct value_exchange *x = s->x;
	uint8_t last = x->turn, next = LINK_NONE;
	const struct value_link *l = &x->links[last];
	bool busy = is_behind(s, last) && l->list.begun;
	bool receives = busy || l->answers != 0;
	int64_t since_ms =
		MAX(x->turn_end_ms, receives ? l->progress_ms : l->answer_ms);
	bool over = !busy && !is_answering(s, last);

	for (unsigned i = 1; i <= LINK_SLOTS; i++) {
		uint8_t slot = (uint8_t)((last + i) % LINK_SLOTS);

		if (!is_pending(s, slot))
			continue;
		if (!is_behind(s, slot)) {
			begin_list(s, slot);
			continue;
		}
		next = next == LINK_NONE ? slot : next;
		over = over || test_idle(s, slot, since_ms, TURN_PINGS);
	}
	if (next == LINK_NONE || !over)
		return LINK_NONE;
	x->turn = next;
	x->turn_ms = busy && x->turn_ms > 0 ? 2 * x->turn_ms : TURN_FIRST_MS;
	x->turn_end_ms = s->now + x->turn_ms;
	x->links[next].list.in_turn = true;
	begin_list(s, next);
	return busy ? last : LINK_NONE;
}

/* --- the side that answers --- */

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
	l->current = m->current;
	if (s->n->links[slot].ids)
		return;
	keep_sums(l, m->sums);
	find_equal(&s->x->table, l, l->has.equal);
	l->start = s->x->table.serial;
	begin_sending(l);
}

void compare_ask(struct step *s, uint8_t slot)
{
	struct value_link *l = &s->x->links[slot];
	const struct value_table *t = &s->x->table;
	struct hash total = table_total(t);

	l->start = t->serial;
	if (t->bytes == 0 || memcmp(&total, &l->total, sizeof total) == 0) {
		memset(l->has.equal, UINT8_MAX, sizeof l->has.equal);
		begin_sending(l);
	} else if (!is_behind(s, slot)) {
		say(s, link_bit(slot), MSG_GET_IDS)->ids =
			(struct msg_ids){ l->answers, sums_of(t) };
		l->phase = PHASE_ASKED;
	}
}

/* Sends the sums of the cells in the buckets that differ, memory permitting. */
static void send_cells(struct step *s, uint8_t slot, const uint8_t *equal)
{
	const struct value_table *t = &s->x->table;
	uint8_t *sums = effects_room(s->out, sizeof t->cells);
	size_t n = 0;

	for (size_t b = 0; sums != NULL && b < VALUE_BUCKETS; b++) {
		if (set_has(equal, b))
			continue;
		memcpy(sums + n, t->cells[b], sizeof t->cells[b]);
		n += sizeof t->cells[b];
	}
	say(s, link_bit(slot), MSG_CELLS)->ids =
		(struct msg_ids){ s->x->links[slot].answers, { sums, n } };
}

/* --- the side that is answered --- */

/* Reports the cells that have these sums, and leaves them out of the list. */
static void on_cells(struct step *s, uint8_t slot, const struct msg_ids *m)
{
	struct id_list *list = &s->x->links[slot].list;

	for (size_t c = 0, at = 0;
	     c < 8 * sizeof list->cells && at + SHORT_ID_BYTES <= m->bytes.n;
	     c++) {
		size_t b = c / BUCKET_CELLS;

		if (set_has(list->equal, b))
			continue;
		if (memcmp(s->x->table.cells[b][c % BUCKET_CELLS],
			   m->bytes.at + at, SHORT_ID_BYTES) == 0)
			set_add(list->cells, c);
		at += SHORT_ID_BYTES;
	}
	list->refining = false;
	list->wanted = true;
	say(s, link_bit(slot), MSG_EQUAL_CELLS)->ids =
		(struct msg_ids){ m->round, { list->cells, CELL_SET_BYTES } };
}

/* Returns whether a neighbor keeps the table up to date. */
static bool is_current(const struct step *s)
{
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		if (is_source(s, i) && !s->x->links[i].awaited)
			return true;
	return false;
}

void compare_describe(struct step *s, uint8_t slot, struct msg_sums *m)
{
	struct value_link *l = &s->x->links[slot];

	l->list = (struct id_list){ 0 };
	l->told_complete = m->complete =
		s->x->table.complete && !l->hides_complete;
	if (s->n->links[slot].ids) {
		l->told_current = m->current = is_current(s);
		m->total = table_total(&s->x->table);
	} else if (s->x->table.bytes > 0) {
		m->sums = sums_of(&s->x->table);
	}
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
		if (!is_covered(list->equal, list->cells, v))
			n += SHORT_ID_BYTES;
	ids = n > 0 ? effects_room(s->out, n) : NULL;
	for (size_t at = 0; ids != NULL && at < n;) {
		v = table_at(t, first++);
		if (is_covered(list->equal, list->cells, v))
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
	struct bytes ids = take_ids(s, list);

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
	} else if (m->type == MSG_GET_CELLS && expected &&
		   bytes.n == BUCKET_SET_BYTES) {
		send_cells(s, slot, bytes.at);
	} else if (m->type == MSG_EQUAL_CELLS && expected &&
		   bytes.n == CELL_SET_BYTES) {
		memcpy(l->has.cells, bytes.at, bytes.n);
	} else if (m->type == MSG_CELLS && m->ids.round == l->round &&
		   l->list.refining) {
		on_cells(s, slot, &m->ids);
	} else if (m->type == MSG_GET_IDS && m->ids.round == l->round &&
		   s->n->links[slot].ids && l->awaited && !l->list.begun) {
		keep_sums(l, bytes);
		l->list.wanted = true;
	}
}
