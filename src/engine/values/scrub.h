/* Decides when the log of values.db is emptied, which erases replaced data.
 * That takes three syncs in a row, for which local writes wait. A slow disk
 * therefore does it rarely. Pure. */
#ifndef VALUES_SCRUB_H
#define VALUES_SCRUB_H

#include <stdint.h>

/* The state of scrub_postpone. Zero-initialize it. */
struct scrub {
	/* When the current postponement began, and when it ends at the
	 * latest. */
	int64_t since_ms, until_ms;
};

/* Call it after each periodic sync. slow_ms is the sync's duration if it was
 * slow, and otherwise 0. Returns 0 if the write-ahead log is to be emptied now,
 * or else the time at which to sync and ask again. */
int64_t scrub_postpone(struct scrub *s, int64_t slow_ms, int64_t now_ms);

#endif
