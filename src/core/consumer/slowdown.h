/* Slows down the publishers for a client that lags (docs/rules.md, "Flow
 * control"). The request travels against the messages, from the client's daemon
 * to their publishers. Only these wait: if a daemon did, its neighbors could
 * evict messages meanwhile, and all its consumers would lose them. Pure. */
#ifndef CORE_SLOWDOWN_H
#define CORE_SLOWDOWN_H

#include <stdint.h>

#define SLOWDOWN_MS 400 /* the longest that a request lasts */

/* Zero-initialize it. */
struct slowdown {
	int64_t until_ms; /* the peer is slowed until then */
	int64_t paced_us; /* its publishers wait until then */
};

/* `ms` may come from a neighbor, and have any value. */
void slowdown_request(struct slowdown *s, uint64_t ms, int64_t now_ms);
/* Returns the request for a link that has brought new messages, or 0 if none is
 * due. *told_ms belongs to that link, and is 0 at first. */
uint64_t slowdown_pass_on(const struct slowdown *s, int64_t *told_ms,
			  int64_t now_ms);
/* Moves paced_us on for published bytes, but not beyond the request's end. */
void slowdown_charge(struct slowdown *s, uint64_t bytes, int64_t now_ms);

#endif
