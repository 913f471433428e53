/* A machine's "portion" of the table of values: the keys that belong to it
 * (wire/key_scope.h). The table updates the portions with each change, so that
 * serving an edge needs no search. Pure. */
#ifndef CORE_VALUES_PORTIONS_H
#define CORE_VALUES_PORTIONS_H

#include "base/buf.h"
#include "base/edge.h"
#include "core/tables/index.h"

struct portion {
	struct edge_id machine;
	/* The memory of the records that the machine may write as an edge,
	 * including deletions. */
	uint64_t own_bytes;
	struct hash private_sum;  /* the XOR of its private records' ids */
	struct buf private_slots; /* uint32_t: the slots of its private keys */
	/* The rate limit on an edge's machine record (edge_values.c). */
	int64_t record_token_ms;
};

struct portions {
	struct buf all; /* struct portion */
	struct index index;
};

/* Both functions return a pointer that is valid until a portion is added.
 * `secret` is the key of the index's hash function. */
struct portion *portions_find(const struct portions *s, uint64_t secret,
			      const struct edge_id *machine);
/* Adds the portion if it is new. Returns NULL when out of memory. */
struct portion *portions_get(struct portions *s, uint64_t secret,
			     const struct edge_id *machine);
void portions_free(struct portions *s);

#endif
