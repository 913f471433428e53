#include "engine/client/role.h"

#include <sys/param.h>

#define FALLBACK_MS 2000
/* The shortest grace period. A flush with a shorter timeout only polls, and
 * must not make the member give up on the daemon's acknowledgement. */
#define GRACE_MIN_MS 10
#define GRACE_MAX_MS 10000

enum role role_next(enum role now, const struct role_inputs *s)
{
	if (s->pinned)
		return ROLE_MEMBER;
	if (now == ROLE_MEMBER)
		return s->offer == OFFER_FULL && s->handed_over ? ROLE_CLIENT
								: ROLE_MEMBER;
	if (s->offer == OFFER_FULL)
		return ROLE_CLIENT;
	if (s->offer == OFFER_PARTIAL)
		return s->can_join ? ROLE_MEMBER : ROLE_CLIENT;
	if (s->can_join && (now == ROLE_STARTING || s->grace_over))
		return ROLE_MEMBER;
	if (!s->can_join && s->may_read)
		return ROLE_LIMITED;
	if (now == ROLE_STARTING && s->offer == OFFER_UNFIT)
		return ROLE_REFUSED;
	return s->wait_over ? ROLE_CUT_OFF : ROLE_WAITING;
}

int64_t role_grace_ms(int64_t timeout_ms)
{
	int64_t grace_ms = MAX(timeout_ms / 2, timeout_ms - FALLBACK_MS);

	return MAX(GRACE_MIN_MS, MIN(grace_ms, GRACE_MAX_MS));
}
