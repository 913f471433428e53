#include "core/values/exchange.h"

#include "core/values/enroll.h"

#include <stdlib.h>
#include <string.h>

#define QUIET_MS 1000
#define START_MS 3000 /* the longest wait for the first exchange */
#define SCAN_MAX 8192 /* changes that one step looks at for a link */

static bool has_values(const struct step *s, uint8_t slot)
{
	return s->x != NULL && s->n->links[slot].up && s->n->links[slot].values;
}

static bool is_trusted(const struct step *s, uint8_t slot)
{
	return !s->n->config->security.require_signed ||
	       s->n->links[slot].info.key[0] != '\0';
}

static bool trusts_us(const struct step *s, uint8_t slot)
{
	return !s->n->links[slot].require_signed || s->n->config->security.sign;
}

/* Returns whether the neighbor will answer, and its records count. */
static bool is_source(const struct step *s, uint8_t slot)
{
	return has_values(s, slot) && is_trusted(s, slot) &&
	       !s->x->links[slot].mute;
}

static uint64_t remote_limit(const struct step *s)
{
	return 2 * s->n->config->store.values_max;
}

static void watch(struct step *s, uint8_t slot)
{
	effects_add(s->out, EF_WATCH)->link = slot;
}

/* --- sending --- */

static void send_sums(struct step *s, uint8_t slot, bool again)
{
	struct value_link *l = &s->x->links[slot];
	const struct value_table *t = &s->x->table;
	struct msg_sums *m = &say(s, link_bit(slot), MSG_SUMS)->sums;

	*m = (struct msg_sums){ .round = ++l->round,
				.again = again,
				.refused = t->refused,
				.mute = !trusts_us(s, slot),
				.complete = t->complete };
	if (t->bytes > 0)
		m->sums = (struct bytes){ t->sums[0].b, sizeof t->sums };
	l->awaited = true;
	l->lacking = false;
}

static struct msg_values *say_values(struct step *s, uint8_t slot)
{
	struct msg_values *m = &say(s, link_bit(slot), MSG_VALUES)->values;

	m->number = ++s->x->links[slot].sent;
	return m;
}

/* A neighbor's table only moves forward, so it has all of a bucket whose sum it
 * once had. */
static bool is_needed(const struct exchange *x, uint8_t slot,
		      const struct value *v)
{
	const struct value_link *l = &x->links[slot];

	return (v->from != slot || v->serial <= l->start) &&
	       memcmp(&x->table.sums[v->bucket], &l->sums[v->bucket],
		      sizeof(struct hash)) != 0;
}

/* Advances the link's position by one part, and returns its records. They are
 * measured first, so that they need one allocation. */
static struct bytes take_part(struct step *s, uint8_t slot)
{
	struct value_link *l = &s->x->links[slot];
	const struct value_table *t = &s->x->table;
	const struct value *v;
	uint64_t end = l->position;
	size_t n = 0;
	uint8_t *part;

	for (size_t i = 0; i < SCAN_MAX && n < RECORDS_PART_BYTES &&
			   (v = table_next(t, &end)) != NULL;
	     i++)
		n += is_needed(s->x, slot, v) ? v->size : 0;
	part = n > 0 ? effects_room(s->out, n) : NULL;
	for (size_t at = 0; part != NULL && at < n;) {
		v = table_next(t, &l->position);
		if (!is_needed(s->x, slot, v))
			continue;
		memcpy(part + at, v->encoded, v->size);
		at += v->size;
	}
	if (part != NULL || n == 0)
		l->position = end;
	return (struct bytes){ part, part != NULL ? n : 0 };
}

/* A new table does not echo what its neighbors are still sending it. */
static bool may_send(const struct step *s, uint8_t slot)
{
	const struct value_link *l = &s->x->links[slot];

	return has_values(s, slot) && l->ready &&
	       l->queued < RECORDS_PART_BYTES &&
	       (s->x->table.complete || !l->complete || !l->awaited ||
		!is_source(s, slot));
}

/* Only a frame that reaches the end of the changes proves anything, because a
 * key that changes meanwhile moves there. */
static void feed(struct step *s, uint8_t slot)
{
	struct value_link *l = &s->x->links[slot];
	const struct value_table *t = &s->x->table;
	struct bytes part = take_part(s, slot);
	bool at_end = l->position == t->serial;
	bool asks = at_end && t->written > s->x->taken && t->written > l->asked;

	if (part.n > 0 || asks || (at_end && l->answers != 0)) {
		struct msg_values *m = say_values(s, slot);

		m->records = part;
		m->round = at_end ? l->answers : 0;
		m->serial = asks ? (l->asked = t->serial) : 0;
		l->queued += part.n;
	}
	if (at_end)
		l->answers = 0;
	else
		l->queued += RECORDS_PART_BYTES;
	if (l->queued >= RECORDS_PART_BYTES)
		watch(s, slot);
}

/* Returns whether the daemon's own record is to be checked. That waits for the
 * first exchange, which may bring it, unless the table is complete and empty.
 */
static bool may_enroll(const struct step *s)
{
	const struct config_peer *c = &s->n->config->peer;

	return *c->about.name != '\0' && *c->state_dir != '\0' &&
	       (s->x->informed ||
		(s->x->table.complete && s->x->table.bytes == 0));
}

void exchange_changed(struct step *s)
{
	if (s->x == NULL)
		return;
	if (may_enroll(s))
		enroll(&s->x->table, &s->n->config->peer, &s->n->self,
		       &s->x->enrolled);
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		if (may_send(s, i))
			feed(s, i);
	effects_add(s->out, EF_VALUES);
}

/* --- receiving --- */

static void on_sums(struct step *s, uint8_t slot, const struct msg_sums *m)
{
	struct value_link *l = &s->x->links[slot];
	const struct value_table *t = &s->x->table;

	memset(l->sums, 0, sizeof l->sums);
	if (m->sums.n == sizeof l->sums)
		memcpy(l->sums, m->sums.at, sizeof l->sums);
	l->ready = !l->overflowed && trusts_us(s, slot);
	l->complete = m->complete;
	l->mute = m->mute;
	l->refused = m->refused;
	l->answers = m->round;
	l->start = t->serial;
	l->asked = 0;
	l->position =
		memcmp(l->sums, t->sums, sizeof l->sums) == 0 ? t->serial : 0;
	if (m->again)
		send_sums(s, slot, false);
}

/* Completes the table. Neighbors may be waiting for one that had refused. */
static void complete(struct step *s)
{
	bool tells = s->x->table.refused;

	table_set_complete(&s->x->table);
	s->x->owing = 0;
	for (uint8_t i = 0; i < LINK_SLOTS; i++) {
		s->x->links[i].owes = false;
		if (tells && has_values(s, i))
			send_sums(s, i, true);
	}
}

static void note_refusal(struct step *s, uint8_t slot)
{
	struct exchange *x = s->x;

	if (!x->full)
		effects_add(s->out, EF_VALUES)->overflows = true;
	if (x->table.refused && x->owing == 0)
		x->owing = 1; /* a link of an earlier run */
	x->owing += !x->links[slot].owes;
	x->links[slot].owes = x->full = true;
	table_note_refusal(&x->table);
}

static void merge(struct step *s, uint8_t slot, struct bytes records)
{
	for (struct record r; record_next(&records, &r);) {
		struct value *v;
		enum err e = table_merge(&s->x->table, &r, remote_limit(s), &v);

		if (e == ERR_OK)
			v->from = slot;
		if (e == ERR_FULL)
			note_refusal(s, slot);
		s->x->links[slot].lacking |= e == ERR_FULL || e == ERR_NOMEM;
	}
}

/* Handles the end of a neighbor's answer. A new neighbor's word counts only if
 * it is the last one. */
static void on_answer(struct step *s, uint8_t slot)
{
	struct exchange *x = s->x;
	struct value_link *l = &x->links[slot];
	bool last = true;

	l->awaited = false;
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		last &= !is_source(s, i) || !x->links[i].awaited;
	x->informed |= l->complete || last;
	if (l->complete && !l->lacking && !x->full)
		complete(s);
}

static void on_values(struct step *s, uint8_t slot, const struct msg_values *m)
{
	struct exchange *x = s->x;
	struct value_link *l = &x->links[slot];

	l->lacking |= m->number != l->received + 1;
	l->received = m->number;
	merge(s, slot, m->records);
	if (m->taken > x->taken && m->taken <= x->table.serial)
		x->taken = m->taken;
	if (m->round == l->round)
		on_answer(s, slot);
	if (!l->awaited && !l->lacking && m->serial != 0)
		say_values(s, slot)->taken = m->serial;
	if (!x->table.complete || (l->lacking && x->due_ms == NEVER_MS))
		x->due_ms = s->now + QUIET_MS;
}

void exchange_on_frame(struct step *s, uint8_t slot, const struct message *m)
{
	if (!has_values(s, slot)) {
		s->n->stats.rejected++;
		return;
	}
	if (m->type == MSG_SUMS)
		on_sums(s, slot, &m->sums);
	else if (is_trusted(s, slot))
		on_values(s, slot, &m->values);
	exchange_changed(s);
}

/* --- links and time --- */

void exchange_link_up(struct step *s, uint8_t slot)
{
	if (!has_values(s, slot))
		return;
	memset(&s->x->links[slot], 0, offsetof(struct value_link, sums));
	send_sums(s, slot, false);
}

void exchange_link_full(struct step *s, uint8_t slot)
{
	if (!has_values(s, slot))
		return;
	s->x->links[slot].overflowed = true;
	s->x->links[slot].ready = false;
	watch(s, slot);
}

void exchange_link_drained(struct step *s, uint8_t slot)
{
	struct value_link *l;

	if (!has_values(s, slot))
		return;
	l = &s->x->links[slot];
	l->queued = 0;
	if (l->overflowed)
		send_sums(s, slot, true);
	l->overflowed = false;
	if (may_send(s, slot))
		feed(s, slot);
}

/* Returns whether this table or a neighbor's has refused records that none of
 * the neighbors may have. They cannot be elsewhere if every machine is linked,
 * or if all links that brought them still are. */
static bool misses_refused(const struct step *s)
{
	const struct exchange *x = s->x;
	size_t sources = 0, owing = 0;
	bool refused = x->table.refused;

	for (uint8_t i = 0; i < LINK_SLOTS; i++) {
		if (!is_source(s, i))
			continue;
		sources++;
		owing += x->links[i].owes;
		refused |= x->links[i].refused;
	}
	return refused && sources + 1 < x->table.machines &&
	       (owing == 0 || owing < x->owing);
}

/* Asks again for records that were not stored, once there is room. If no
 * neighbor is complete, as in a new network, the table counts as complete when
 * all of them have answered and nothing has arrived for a while. */
void exchange_tick(struct step *s, bool doubtful)
{
	struct exchange *x = s->x;
	bool answered = false, open = false, room;

	if (x == NULL || s->now < x->due_ms)
		return;
	room = x->table.bytes + RECORD_MAX + VALUE_OVERHEAD <= remote_limit(s);
	x->full &= !room;
	for (uint8_t i = 0; i < LINK_SLOTS; i++) {
		if (!is_source(s, i))
			continue;
		if (x->links[i].lacking && !x->links[i].awaited && room)
			send_sums(s, i, false);
		answered = true;
		open |= x->links[i].awaited || x->links[i].lacking;
	}
	x->informed |= answered && !open;
	if (answered && !open && !x->full && !doubtful && !misses_refused(s))
		complete(s);
	open |= x->full || (answered && !x->table.complete);
	x->due_ms = open ? s->now + QUIET_MS : NEVER_MS;
	exchange_changed(s);
}

static enum table_state table_state(const struct exchange *x)
{
	if (x->full)
		return TABLE_REFUSING;
	if (x->table.refused)
		return TABLE_REFUSED;
	return x->table.complete ? TABLE_COMPLETE : TABLE_INCOMPLETE;
}

struct value_outlook exchange_outlook(const struct step *s,
				      const struct value_setting *setting)
{
	const struct exchange *x = s->x;
	struct value_outlook o = { .table = table_state(x),
				   .exchange = x->informed ? EXCHANGE_DONE
							   : EXCHANGE_NONE,
				   .company = setting->company,
				   .disk = setting->disk,
				   .taken = x->taken };
	bool awaiting = false;

	for (uint8_t i = 0; i < LINK_SLOTS; i++) {
		if (!has_values(s, i) || !is_trusted(s, i))
			continue;
		if (trusts_us(s, i))
			o.company = VALUES_SHARED;
		awaiting |= is_source(s, i) && x->links[i].awaited;
	}
	if (!x->informed && o.company != VALUES_ALONE &&
	    setting->age_ms <
		    (awaiting || setting->joining ? START_MS : QUIET_MS))
		o.exchange = EXCHANGE_STARTING;
	else if (awaiting && !(x->informed && x->table.complete))
		o.exchange = EXCHANGE_RUNNING;
	return o;
}

struct exchange *exchange_new(uint64_t secret)
{
	struct exchange *x = calloc(1, sizeof *x);

	if (x != NULL) {
		x->table.secret = secret;
		x->due_ms = NEVER_MS;
	}
	return x;
}

void exchange_free(struct exchange *x)
{
	if (x != NULL)
		table_free(&x->table);
	free(x);
}
