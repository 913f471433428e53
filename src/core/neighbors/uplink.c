#include "core/neighbors/uplink.h"

#include <sys/param.h>

/* A ping that takes this much longer than the shortest suggests a full
 * uplink. */
#define QUEUE_MS 200
/* On an idle uplink, a ping takes at most 1.25 times the shortest, plus
 * this. */
#define JITTER_MS 30
/* The pings of the idle test are this far apart, plus two round trips. */
#define PING_MS 200
/* The longest pause of the idle test after a late reply. Pausing spares a full
 * uplink. */
#define PAUSE_MAX_MS 4000

void uplink_note_rtt(struct uplink *u, int64_t rtt_ms)
{
	if (rtt_ms >= 0 && (u->least_ms < 0 || rtt_ms < u->least_ms))
		u->least_ms = rtt_ms;
}

void uplink_on_reply(struct uplink *u, int64_t sent_ms, int64_t now_ms)
{
	int64_t rtt_ms = now_ms - sent_ms;

	/* delayed_ms equals sent_ms if the ping was repeated. The reply may
	 * then be to the first attempt, and rtt_ms would be too short. */
	if (u->delayed_ms != sent_ms)
		uplink_note_rtt(u, rtt_ms);
	if (rtt_ms > (u->calibrated ? u->least_ms : 0) + QUEUE_MS)
		u->delayed_ms = sent_ms;
	if (rtt_ms <= u->least_ms + u->least_ms / 4 + JITTER_MS)
		u->idle_ms = sent_ms;
	else
		u->busy_ms = now_ms + MIN(4 * rtt_ms, PAUSE_MAX_MS);
}

bool uplink_is_idle(const struct uplink *u, int64_t since_ms, int pings,
		    int64_t sent_ms, int64_t *next_ms)
{
	int64_t pause_ms = PING_MS + 2 * u->least_ms;
	int64_t from_ms = MAX(since_ms, u->busy_ms);

	*next_ms = MAX(from_ms, sent_ms) + pause_ms;
	return u->idle_ms >= from_ms + pings * pause_ms;
}
