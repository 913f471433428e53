#include "engine/values/scrub.h"

#include <sys/param.h>

#define POSTPONED_SYNCS 60
#define POSTPONED_MAX_MS 600000

/* The first retry is immediate, so that one slow sync of a healthy disk
 * postpones nothing. The pauses between retries then double. */
int64_t scrub_postpone(struct scrub *s, int64_t slow_ms, int64_t now_ms)
{
	if (s->until_ms == 0)
		*s = (struct scrub){ now_ms,
				     now_ms + MIN(POSTPONED_SYNCS * slow_ms,
						  POSTPONED_MAX_MS) };
	if (slow_ms > 0 && now_ms < s->until_ms)
		return MIN(now_ms + (now_ms - s->since_ms), s->until_ms);
	s->until_ms = 0;
	return 0;
}
