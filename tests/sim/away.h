/* Records when a peer could not receive from the others: while it was paused,
 * its output was stalled, or none of its links led to the majority of running
 * peers. Messages published then may have left all stores before its return. */
#ifndef SIM_AWAY_H
#define SIM_AWAY_H

#include "core/tables/ranges.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct away {
	struct span *v; /* past periods */
	size_t n, cap;
	int64_t since_ms; /* -1: it is not away */
};

struct sim;

/* Notes which peers are away now; call it each second. */
void away_look(struct sim *s);
/* Returns whether the peer was away at that time, or shortly before or
 * after. */
bool away_at(const struct sim *s, uint32_t peer, int64_t ms);

#endif
