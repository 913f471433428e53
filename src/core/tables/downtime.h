/* The periods between a daemon's runs that only its wall clock vouches for
 * (R21). They count toward the ages of restored messages on this machine, but a
 * wrong clock must not age messages on the others. Pure; zero-initialize it.
 * Times are the node's. */
#ifndef CORE_DOWNTIME_H
#define CORE_DOWNTIME_H

#include <stddef.h>
#include <stdint.h>

#define DOWNTIMES_MAX 16

struct downtime {
	int64_t from_ms, to_ms;
	int64_t refuted_ms; /* the part that the wall clock took back later */
};

struct downtimes {
	size_t n;
	struct downtime v[DOWNTIMES_MAX]; /* oldest first */
};

/* Appends a period. A full list first merges its two closest periods. */
void downtimes_add(struct downtimes *d, struct downtime next);
/* Notes that the wall clock was set back by so much, which refutes that much of
 * the latest periods. */
void downtimes_refute(struct downtimes *d, int64_t ms);
/* Returns the time that has certainly passed since then_ms, at least 0. */
int64_t downtimes_age(const struct downtimes *d, int64_t then_ms,
		      int64_t now_ms);
/* Converts a time that was reckoned back from now by the corrected wall clock
 * into the node's time, which still includes the refuted parts. */
int64_t downtimes_rewind(const struct downtimes *d, int64_t ms);

#endif
