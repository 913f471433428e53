/* When could a peer not hear the others? While it was paused, its output stood
 * still, or none of its links led to most of those that were awake. What was
 * published then may have left all stores before it was back. */
#ifndef SIM_AWAY_H
#define SIM_AWAY_H

#include "core/tables/ranges.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct away {
	struct span *v; /* times that are over */
	size_t n, cap;
	int64_t since_ms; /* -1: it hears them */
};

struct sim;

/* Notes who does not hear the others now; to be called each second. */
void away_look(struct sim *s);
/* At that time, or so shortly before or after that it makes no difference. */
bool away_at(const struct sim *s, uint32_t peer, int64_t ms);

#endif
