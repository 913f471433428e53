/* Finds false gaps: a message must not be reported as lost in the network while
 * a neighbor holds it or is fetching it (R22). */
#ifndef SIM_GAPS_H
#define SIM_GAPS_H

#include "core/event.h"

struct sim;

void gaps_before_step(struct sim *s, uint32_t peer, const struct event *ev);
/* Call it when the peer, or its ordered consumer, gives up the message. */
void gaps_check(struct sim *s, uint32_t peer, uint32_t number, const char *who);
/* Returns whether the peer has awaited the message from one neighbor for more
 * than a timeout, although an idle, faster one offers it. */
bool gaps_awaits_slow_source(struct sim *s, uint32_t peer, uint32_t number);

#endif
