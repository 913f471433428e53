/* A model of engine/member/hub/hub_flow.c: publishers and readers wait until
 * neighbors have taken what they were sent. A waiter stands for a thread, and
 * is asked each ms whether it still waits. Change both files together.
 * The waits for lagging and returning clients of a daemon are not modeled,
 * because a simulated peer has no clients.
 */
#ifndef SIM_FLOW_H
#define SIM_FLOW_H

#include "core/event.h"

struct waiter {
	bool waits;
	bool holds; /* it also waits for trailing neighbors */
	uint32_t peer;
	uint8_t from;     /* the link of a reader; LINK_NONE for a publisher */
	link_set links;   /* that it has yet to wait for, one after the other */
	link_set stalled; /* that it has waited for in vain */
	int64_t since_ms, deadline_ms;
	int64_t pause_ms; /* until then it waits for trailing edges */
	int64_t span_ms;  /* since when it waits for this link; -1: it does not
			   */
	int64_t look_ms;  /* its next look at the progress of trailing links */
};

/* What the steps since flow_begin have done, as in struct work. */
struct flow {
	link_set touched;
	bool delivered;
};

struct sim;

/* Call these around the steps of a thread. */
void flow_begin(struct sim *s);
void flow_end(struct sim *s, struct waiter *w, uint32_t peer, uint8_t from);
bool flow_waits(struct sim *s, struct waiter *w);

#endif
