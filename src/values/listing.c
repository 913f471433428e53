#include "values/listing.h"

#include "delivery/value_format.h"
#include "member/hub_values.h"

#define SCAN_MAX 4096 /* keys that are looked at under one lock */

/* Appends a record without data for each match, with its slot as the version.
 * Returns whether more slots may be left. */
static bool scan(const struct value_table *t, uint32_t first,
		 const char *filter, struct buf *keys)
{
	for (uint32_t slot = first; slot < first + SCAN_MAX; slot++) {
		const struct value *v = table_at(t, slot);
		struct record r;

		if (v == NULL)
			return false;
		r = value_record(v);
		if (!r.deleted && !is_machine_key(r.key) &&
		    topic_passes(filter, r.key.at, r.key.n))
			record_add(keys, &(struct record){ .key = r.key,
							   .version = slot });
	}
	return true;
}

void listing_begin(struct listing *l, struct member *me, const char *filter)
{
	struct buf keys = { 0 }, sorted = { 0 };
	const struct record *v;
	bool more = true;
	size_t n;

	for (uint32_t first = 0; more; first += SCAN_MAX) {
		more = scan(hub_lock_values(me->hub), first, filter, &keys);
		hub_unlock_values(me->hub);
	}
	n = values_sort(bytes_of(&keys), false, &sorted);
	v = (const void *)sorted.data;
	for (size_t i = 0; i < n; i++)
		buf_add(&l->slots, &(uint32_t){ (uint32_t)v[i].version },
			sizeof(uint32_t));
	l->slots.failed |= keys.failed || sorted.failed;
	buf_free(&sorted);
	buf_free(&keys);
}

bool listing_read(struct listing *l, struct member *me, struct buf *out)
{
	const struct value_table *t = hub_lock_values(me->hub);
	const uint32_t *slots = (const void *)l->slots.data;
	size_t n = l->slots.len / sizeof *slots;

	while (l->next < n && out->len < RECORDS_PART_BYTES) {
		const struct value *v = table_at(t, slots[l->next++]);

		if (!value_record(v).deleted)
			buf_add(out, v->encoded, v->size);
	}
	hub_unlock_values(me->hub);
	out->failed |= l->slots.failed;
	return l->next < n;
}
