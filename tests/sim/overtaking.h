/* The check of how far a wide request runs ahead of other links (R10). */
#ifndef SIM_OVERTAKING_H
#define SIM_OVERTAKING_H

#include "core/event.h"

struct sim;

/* Call it after each step of a peer. The run fails unless the first message
 * that a wide request overtakes is owed by another link, and less than 4,096
 * before the end of the request. */
void overtaking_check(struct sim *s, uint32_t peer, const struct event *ev);

#endif
