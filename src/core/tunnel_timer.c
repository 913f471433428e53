#include "core/tunnel_timer.h"

#include <sys/param.h>

/* The longest that links may stand in for a tunnel's pings. Mobile carriers
 * forget an idle connection after 30 s. */
#define QUIET_MAX_MS 20000
/* How late a link's own ping may be answered, beyond its round trip; not
 * tuned. */
#define LATE_MS 500

struct tunnel_timer tunnel_timer_start(const struct config_liveness *limits,
				       int64_t far_ms, int64_t now_ms)
{
	struct tunnel_timer t = { .limits = *limits, .far_ms = far_ms };

	tunnel_timer_note_ping(&t, now_ms);
	tunnel_timer_note_frame(&t, now_ms);
	return t;
}

void tunnel_timer_note_ping(struct tunnel_timer *t, int64_t now_ms)
{
	t->pinged_ms = now_ms;
	t->ping_ms = now_ms + t->limits.interval_ms;
	t->awaits_answer = true;
	t->is_called = false;
}

/* A ping that was put off has as long for its answer as any other. */
static void plan_death(struct tunnel_timer *t)
{
	int64_t from_ms = MAX(t->heard_ms, t->ping_ms - t->limits.interval_ms);

	t->dead_ms = from_ms + t->limits.timeout_ms + t->far_ms;
}

void tunnel_timer_note_frame(struct tunnel_timer *t, int64_t now_ms)
{
	t->heard_ms = now_ms;
	t->awaits_answer = false;
	plan_death(t);
}

void tunnel_timer_note_call(struct tunnel_timer *t)
{
	t->is_called = true;
	t->ping_ms = t->pinged_ms + t->limits.interval_ms;
	plan_death(t);
}

void tunnel_timer_note_link(struct tunnel_timer *t, const struct neighbor *link)
{
	const struct config_liveness *c = &t->limits;
	/* The seed closes two timeouts after the last ping, whatever it has
	 * sent since. */
	int64_t latest_ms = t->pinged_ms +
			    MIN(QUIET_MAX_MS, c->timeout_ms + c->interval_ms);
	int64_t overdue_ms = link->heard_ms + c->interval_ms +
			     MAX(link->rtt_ms, 0) + LATE_MS;

	/* A younger link may have been dialed because the router has lost its
	 * connections, and with them the tunnel. */
	if (t->awaits_answer || t->is_called || link->since_ms >= t->heard_ms)
		return;
	t->ping_ms = MAX(t->ping_ms, MIN(overdue_ms, latest_ms));
	plan_death(t);
}
