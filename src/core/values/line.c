#include "core/values/line.h"

#define PING_MS 200 /* between pings, plus two round trips */
#define JITTER_MS 30
#define PAUSE_MAX_MS 4000  /* after a delayed ping */
#define WAIT_MAX_MS 300000 /* the route may have become longer */

void line_begin(struct step *s, uint8_t slot)
{
	const struct neighbor *n = &s->n->links[slot].info;

	s->x->links[slot].line.least_ms =
		n->rtt_ms >= 0 ? n->rtt_ms : s->now - n->since_ms;
}

void line_on_reply(struct step *s, uint8_t slot)
{
	struct line_view *v = &s->x->links[slot].line;
	int64_t rtt_ms = s->now - s->n->links[slot].ping_ms;

	v->least_ms = MIN(v->least_ms, rtt_ms);
	if (rtt_ms <= v->least_ms + v->least_ms / 4 + JITTER_MS)
		v->idle_ms = s->n->links[slot].ping_ms;
	else
		v->busy_ms = s->now + MIN(4 * rtt_ms, PAUSE_MAX_MS);
}

bool line_is_idle(struct step *s, uint8_t slot, int64_t since_ms, int pings)
{
	const struct link_state *l = &s->n->links[slot];
	const struct line_view *v = &s->x->links[slot].line;
	int64_t pause_ms = PING_MS + 2 * v->least_ms;
	int64_t from_ms = MAX(since_ms, v->busy_ms);

	if (v->idle_ms >= from_ms + pings * pause_ms ||
	    !waits_until(s, since_ms + WAIT_MAX_MS))
		return true;
	if (!l->pinging && !waits_until(s, MAX(from_ms, l->ping_ms) + pause_ms))
		link_ping(s, slot);
	return false;
}
