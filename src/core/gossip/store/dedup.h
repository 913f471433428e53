/* Hash-based deduplication, the first step of R8: the set of the hashes of the
 * messages that this peer accepted last.
 *
 * A message's body includes its origin and sequence number, so the same text
 * has a new hash each time it is published. The set allocates nothing until the
 * first message, and grows to DEDUP_MAX hashes. After that, each new hash
 * replaces the oldest. */
#ifndef CORE_DEDUP_H
#define CORE_DEDUP_H

#include "base/hash128.h"
#include "wire/batch.h"

#define DEDUP_MAX 256 /* 22 KiB, which stay in the processor's cache */

struct dedup_entry;

struct dedup {
	struct hash128_secret secret; /* keeps senders from choosing hashes */
	struct dedup_entry *ring;     /* entry n is at n % capacity */
	uint32_t *buckets;        /* the number of the newest entry in each */
	uint32_t capacity;        /* 0 or a power of two */
	uint32_t evicted, newest; /* it holds entries evicted + 1 to newest */
};

void dedup_init(struct dedup *d, uint64_t random_seed);
/* Empties the set and frees its memory. It remains usable. */
void dedup_clear(struct dedup *d);
/* Hashes the body of each message of *v. */
void dedup_hash(const struct dedup *d, const struct slice *v,
		struct hash128 *hashes);
/* Cuts *v to its leading messages that are all in the set, or all not. Returns
 * whether they are. */
bool dedup_cut(const struct dedup *d, struct slice *v,
	       const struct hash128 *hashes);
/* Adds n hashes. When out of memory, the set evicts instead of growing. */
void dedup_add(struct dedup *d, const struct hash128 *hashes, uint64_t n);

#endif
