/* Links the runs at each address by incarnation. A run embeds a struct kin.
 * Pure; zero-initialize both structs. */
#ifndef CORE_LINEAGE_H
#define CORE_LINEAGE_H

#include "base/addr.h"

#include <uthash.h>

struct kin {
	const struct identity *run;
	struct kin *earlier, *later;
	UT_hash_handle hh; /* only the latest at an address is in the table */
};

struct lineage {
	struct kin *latest;
};

/* *run must stay valid. secret: random, and the same in all calls. Returns
 * false when out of memory. */
bool lineage_add(struct lineage *l, struct kin *k, const struct identity *run,
		 uint64_t secret);
/* Also accepts a kin that was never added. */
void lineage_remove(struct lineage *l, struct kin *k);

#endif
