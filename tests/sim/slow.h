/* The scenario of --slow: one machine has a slow line, or is frozen, while the
 * publishers send as fast as --rate and their neighbors allow.
 */
#ifndef SIM_SLOW_H
#define SIM_SLOW_H

#include "sim/flow.h"

struct slow {
	uint32_t peer;     /* the slow machine */
	bool spared;       /* it is healthy, in a run for comparison */
	bool fed_directly; /* by the first publisher, when the stream began */
	uint32_t children; /* that it fed then */
	struct sender {
		struct waiter waiter;
		double next_ms;
	} *senders; /* by role */
	int64_t begun_ms;
	int64_t took_ms;  /* until the last delivery on a healthy machine */
	int64_t usual_ms; /* the same without a slow machine; -1: not run */
	int64_t alarm_ms; /* when the next alarm is due */
	uint32_t restarts, relinks;
	int64_t restart_ms; /* when the next one is due, or 0 */
	double stores;      /* the size of the stream */
};

struct sim;

/* Picks the slow machine and starts the stream. The trees must have grown. */
void slow_begin(struct sim *s);
void slow_tick(struct sim *s);
void slow_delivered(struct sim *s, uint32_t peer);
/* Returns the bytes that the peer's downlink carries in 1 ms. */
uint64_t slow_rate(const struct sim *s, uint32_t peer);
/* Returns how many of them can come from that neighbor. */
uint64_t slow_path_rate(const struct sim *s, uint32_t from, uint32_t to);
/* Tells whether healthy machines must not wait for the slow one. */
bool slow_forbids_waiting(const struct sim *s);
/* Call these when all is quiet, with usual_ms set if waiting is forbidden. */
void slow_check_losses(struct sim *s);
void slow_check_delay(struct sim *s);

#endif
