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

/* The most hashes in the set. It then takes 22 KiB, which stay in the CPU
 * cache. */
#define DEDUP_MAX 256

struct dedup_entry;

struct dedup {
	/* A random hash key, so that senders cannot craft collisions. */
	struct hash128_secret secret;
	struct dedup_entry *ring; /* entry n is at n % capacity */
	/* The number of the newest entry in each hash bucket. */
	uint32_t *buckets;
	uint32_t capacity; /* the size of the ring: 0 or a power of two */
	/* The set holds the entries numbered evicted + 1 to newest. */
	uint32_t evicted, newest;
};

void dedup_init(struct dedup *d, uint64_t random_seed);
/* Empties the set and frees its memory. It remains usable. */
void dedup_clear(struct dedup *d);
/* Hashes the body of each message of *v. */
void dedup_hash(const struct dedup *d, const struct slice *v,
		struct hash128 *hashes);
/* Returns whether the first message of *v is in the set, and shortens *v to the
 * leading messages with the same result. */
bool dedup_cut(const struct dedup *d, struct slice *v,
	       const struct hash128 *hashes);
/* Adds n hashes. When out of memory, the set evicts instead of growing. */
void dedup_add(struct dedup *d, const struct hash128 *hashes, uint64_t n);

#endif
