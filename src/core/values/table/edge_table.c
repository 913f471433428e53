#include "core/values/table/edge_table.h"

#include "wire/machine.h"

struct hash table_checksum_for_edge(const struct value_table *t,
				    const struct edge_id *edge)
{
	const struct portion *own =
		portions_find(&t->portions, t->secret, edge);
	struct hash total = table_checksum(t);

	sum_toggle(&total, &t->private_total);
	if (own != nullptr)
		sum_toggle(&total, &own->private_sum);
	return total;
}

void table_sums_for_edge(const struct value_table *t,
			 const struct edge_id *edge, struct table_sums *out)
{
	const struct portion *own =
		portions_find(&t->portions, t->secret, edge);
	const uint8_t *hidden = (const void *)t->private_sums;
	uint32_t slot;

	*out = t->sums;
	for (size_t i = 0; hidden != nullptr && i < sizeof *out; i++)
		((uint8_t *)out)[i] ^= hidden[i];
	for (size_t at = 0; own != nullptr && at < own->private_slots.len;
	     at += sizeof slot) {
		memcpy(&slot, own->private_slots.data + at, sizeof slot);
		table_sums_toggle(out, table_at(t, slot));
	}
}

/* Every machine stores a machine record and dials its address, so the record
 * must be small, and must not name another machine. */
bool edge_owns_record(const struct edge_id *edge, const struct record *r)
{
	struct addr own = edge_address(edge);
	struct bytes encoded = r->encoded;
	struct member_record m;

	if (!edge_may_write_key(edge, r->key))
		return false;
	return !is_machine_key(r->key) || r->deleted ||
	       (r->data.n < sizeof(struct machine_data) &&
		machine_next(&encoded, &m) && addr_equal(&m.id.addr, &own));
}

enum edge_write table_judge_edge_write(const struct value_table *t,
				       const struct edge_id *edge,
				       struct bytes records)
{
	const struct portion *own =
		portions_find(&t->portions, t->secret, edge);
	uint64_t before = own != nullptr ? own->own_bytes : 0, after = before;

	for (struct record r; record_next(&records, &r);) {
		const struct value *old = table_find(t, r.key);
		uint64_t last = old != nullptr ? value_record(old).version : 0;

		if (!edge_owns_record(edge, &r))
			return EDGE_WRITE_NOT_OWN;
		if (!table_would_accept(t, &r))
			continue;
		if (r.version >= EDGE_FREE_VERSIONS &&
		    r.version - last > EDGE_VERSION_STEP)
			return EDGE_WRITE_TOO_FAR_AHEAD;
		after += r.encoded.n + VALUE_OVERHEAD;
		if (old != nullptr)
			after -= (uint64_t)old->size + VALUE_OVERHEAD;
	}
	return after > before && after > EDGE_OWN_BYTES_MAX
		       ? EDGE_WRITE_TOO_LARGE
		       : EDGE_WRITE_ALLOWED;
}

bool table_must_erase(const struct value_table *t, const struct value *v)
{
	return t->on_edge && !v->erased && !edge_may_read_value(&t->edge, v);
}
