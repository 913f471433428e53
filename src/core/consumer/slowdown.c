#include "core/consumer/slowdown.h"

#include "core/node.h"

#include <sys/param.h>

#define RENEW_MS 100 /* how often a link gets a request */
#define HOP_MS 25    /* each hop takes this off, so that it cannot circle */

void slowdown_request(struct slowdown *s, uint64_t ms, int64_t now_ms)
{
	s->until_ms = MAX(s->until_ms, now_ms + (int64_t)MIN(ms, SLOWDOWN_MS));
}

uint64_t slowdown_pass_on(const struct slowdown *s, int64_t *told_ms,
			  int64_t now_ms)
{
	int64_t ms = s->until_ms - now_ms - HOP_MS;

	if (ms <= 0 || s->until_ms - *told_ms < RENEW_MS)
		return 0;
	*told_ms = s->until_ms;
	return (uint64_t)ms;
}

void slowdown_charge(struct slowdown *s, uint64_t bytes, int64_t now_ms)
{
	int64_t due_us = MAX(s->paced_us, now_ms * 1000) +
			 (int64_t)(bytes * 1000 / FAST_BYTES_PER_MS);

	s->paced_us = MIN(due_us, s->until_ms * 1000);
}
