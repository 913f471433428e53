/* With --consumers every node feeds a real cursor and ledger, as the hub of a
 * member or the gateway of a daemon does. Each consumer draws its habits:
 * ordered or not, stalling or not, subscribing at the start or in mid-stream.
 * Every event that it receives is checked. */
#ifndef SIM_CONSUMER_H
#define SIM_CONSUMER_H

#include "core/event.h"

struct sim;
struct consumer;

/* Messages that all consumers received, and that were named in their gaps. */
struct consumed {
	uint64_t messages, gaps;
};

struct consumer *consumer_new(struct sim *s, uint32_t peer);
void consumer_free(struct consumer *c); /* accepts NULL */
/* Call it after each step of the node, while the effects are still there. */
void consumer_feed(struct consumer *c, const struct event *ev);
/* Lets all consumers read to the end, and checks that each got a message or a
 * gap for everything that it is owed and that its node delivered or
 * reported. */
void consumers_check(struct sim *s);

#endif
