/* Keeps the runs (process lifetimes) at each address in a list, sorted by start
 * time. Each run embeds a struct kin as its list node. Pure; zero-initialize
 * both structs. */
#ifndef CORE_LINEAGE_H
#define CORE_LINEAGE_H

#include "base/addr.h"

#include <uthash.h>

struct kin {
	const struct identity *run;
	struct kin *earlier, *later;
	/* Only the latest run at each address is in the hash table. */
	UT_hash_handle hh;
};

struct lineage {
	struct kin *latest;
};

/* Inserts k among the runs at its address. *run must stay valid. `secret` is
 * the random hash key, and must be the same in all calls. Returns false when
 * out of memory. */
bool lineage_add(struct lineage *l, struct kin *k, const struct identity *run,
		 uint64_t secret);
/* Unlinks k. Does nothing for a zeroed node that was never added. */
void lineage_remove(struct lineage *l, struct kin *k);

#endif
