/* The periods between a daemon's runs that only its wall clock has measured
 * (R21). They count toward the ages of restored messages on this machine, but
 * are subtracted from the ages that neighbors are told, so that a wrong clock
 * cannot age messages on other machines.
 *
 * For example, a daemon stops, and restarts with a clock that is a day ahead.
 * Its stored messages then look a day older. The day is a downtime, so
 * downtimes_proven_age leaves it out. When the clock is corrected, the node's
 * time does not go back; the day is marked as refuted instead.
 *
 * Times are on the node's clock. Pure; zero-initialize it. */
#ifndef CORE_DOWNTIME_H
#define CORE_DOWNTIME_H

#include <stddef.h>
#include <stdint.h>

#define DOWNTIMES_MAX 16

struct downtime {
	int64_t from_ms, to_ms;
	/* How much of the period never happened, as a later correction of the
	 * clock has shown. */
	int64_t refuted_ms;
};

struct downtimes {
	size_t n;
	struct downtime v[DOWNTIMES_MAX]; /* oldest first */
};

/* Appends a period. A full list first merges its two closest periods. */
void downtimes_add(struct downtimes *d, struct downtime next);
/* Notes that the wall clock was set back by `ms`, which shows that this much of
 * the latest downtimes never happened. */
void downtimes_on_clock_set_back(struct downtimes *d, int64_t ms);
/* Returns the time since then_ms without the downtimes, which is the time that
 * has certainly passed. It is at least 0. */
int64_t downtimes_proven_age(const struct downtimes *d, int64_t then_ms,
			     int64_t now_ms);
/* Converts a time of the form "now minus a real duration" to the node's clock.
 * That clock includes downtime that never happened (refuted_ms), so the result
 * is earlier by any such time in between. */
int64_t downtimes_to_node_time(const struct downtimes *d, int64_t ms);

#endif
