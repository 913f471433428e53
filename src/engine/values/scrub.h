/* Decides when the log of values.db is emptied, which erases replaced data.
 * That takes three syncs in a row, for which local writes wait. A slow disk
 * therefore does it rarely. Pure. */
#ifndef VALUES_SCRUB_H
#define VALUES_SCRUB_H

#include <stdint.h>

/* Zero-initialize it. */
struct scrub {
	int64_t since_ms, until_ms; /* of the postponement in progress */
};

/* Call it after each periodic sync, with its duration if it was slow, or else
 * 0. Returns 0 if the log is to be emptied now, or when to sync and ask again.
 */
int64_t scrub_postpone(struct scrub *s, int64_t slow_ms, int64_t now_ms);

#endif
