/* Runs whose records were dropped: up to which message each was accepted, so
 * that no old message comes back as new.
 *
 * Sixteen bytes each, in two tables: when the young one is full enough, the old
 * one is thrown away and it becomes the old one. So the last 393,216 runs at
 * least are known, 786,432 at most, in 16 MiB; pages that nothing was written
 * to take none. A run is told by 64 bits of a keyed hash. Pure.
 */
#ifndef CORE_RETIRED_H
#define CORE_RETIRED_H

#include "base/addr.h"

#include <stdbool.h>
#include <stdint.h>

#define RETIRED_CELLS                                          \
	524288 /* of a table, of which three quarters are used \
		*/

struct retired_cell {
	uint64_t run; /* 0: free */
	uint64_t last_and_sign;
};

struct retired {
	struct retired_cell *young, *old; /* NULL: nothing yet */
	uint32_t count;                   /* in the young one */
	uint64_t secret;
};

/* secret: a random number that nobody knows. */
void retired_init(struct retired *t, uint64_t secret);
void retired_free(struct retired *t);
/* The run was accepted up to `last`, some of it without a signature. Without
 * memory for a table nothing is noted. */
void retired_add(struct retired *t, const struct identity *id, uint64_t last,
		 bool unsigned_taken);
/* Up to which message; 0: not known. */
uint64_t retired_last(const struct retired *t, const struct identity *id,
		      bool *unsigned_taken);

#endif
