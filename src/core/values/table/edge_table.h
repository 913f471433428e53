/* What an edge may have of a table of values, and may write to it (R35). A full
 * member and the edge's own daemon apply the same rules. Pure. */
#ifndef CORE_VALUES_EDGE_TABLE_H
#define CORE_VALUES_EDGE_TABLE_H

#include "core/values/table/value_table.h"

/* The limit on the memory of an edge's own records, including deletions. */
constexpr uint64_t EDGE_OWN_BYTES_MAX = 1 << 20;
/* From this version on, an edge may raise a key's version only in steps, so
 * that a full member can always write a higher one. */
constexpr uint64_t EDGE_FREE_VERSIONS = UINT64_C(1) << 52;
constexpr uint64_t EDGE_VERSION_STEP = 65536;

enum edge_write {
	EDGE_WRITE_ALLOWED,
	/* The key is not the edge's, or its machine record is invalid or has
	 * another address. */
	EDGE_WRITE_NOT_OWN,
	EDGE_WRITE_TOO_LARGE,
	EDGE_WRITE_TOO_FAR_AHEAD
};

static inline bool edge_may_read_value(const struct edge_id *edge,
				       const struct value *v)
{
	return !v->is_private || edge_may_read_key(edge, value_record(v).key);
}

/* These two return the checksums that the table would have without the private
 * keys of other machines. The first takes constant time, and the second depends
 * only on the number of the edge's own private keys. */
struct hash table_checksum_for_edge(const struct value_table *t,
				    const struct edge_id *edge);
void table_sums_for_edge(const struct value_table *t,
			 const struct edge_id *edge, struct table_sums *out);

/* Returns whether the edge may write this key, and for a machine record, this
 * data. */
bool edge_owns_record(const struct edge_id *edge, const struct record *r);
/* Judges records with distinct keys, as if all were merged into the table. One
 * that would lose the merge need only be the edge's own. */
enum edge_write table_judge_edge_write(const struct value_table *t,
				       const struct edge_id *edge,
				       struct bytes records);

/* Returns whether the value is the private key of another machine in an edge's
 * own table, and is not erased yet. */
bool table_must_erase(const struct value_table *t, const struct value *v);

#endif
