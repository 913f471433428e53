#include "sim/shops.h"

#include "sim/sim.h"

#define UNLINK_MS 25000 /* neighbors have dropped an offline shop by then */
#define MISSED_MS 20000
#define ALARM_MS 5000
#define RESTART_MS 2000 /* a publisher rests before and after its restart */

bool has_shops(const struct sim *s)
{
	return s->options.slow_place == SLOW_SHOPS || has_slow_source(s);
}

bool has_slow_source(const struct sim *s)
{
	return s->options.slow_place == SLOW_SOURCE;
}

bool is_shop(const struct sim *s, uint32_t peer)
{
	return s->peers.v[peer].reach == REACH_RELAYED;
}

void shops_begin(struct sim *s)
{
	if (s->options.offline <= 0)
		return;
	s->faults.end_ms = sim_now(s) + UNLINK_MS + MISSED_MS;
	for (uint32_t i = 0; i < s->peers.n; i++)
		if (is_shop(s, i) &&
		    sim_chance(&s->faults.rng, 100) < 100 * s->options.offline)
			peers_pause(s, i, s->faults.end_ms);
	for (uint32_t i = 0; i < s->traffic.roles; i++)
		s->slow.senders[i].next_ms = (double)(sim_now(s) + UNLINK_MS);
}

static void restart_if_due(struct sim *s)
{
	const struct options *o = &s->options;
	struct slow *w = &s->slow;
	uint64_t part = o->messages * o->publishers / (o->restarts + 1);

	if (w->restarts == o->restarts ||
	    s->traffic.n < part * (w->restarts + 1))
		return;
	if (w->restart_ms == 0) {
		w->restart_ms = sim_now(s) + RESTART_MS;
		w->senders[0] = (struct sender){
			.next_ms = (double)(w->restart_ms + RESTART_MS)
		};
	}
	if (sim_now(s) < w->restart_ms)
		return;
	peers_end(s, s->traffic.publishers[0], END_RESTART);
	s->traffic.publishers[0] = s->peers.n - 1;
	w->restart_ms = 0;
	w->restarts++;
}

void shops_tick(struct sim *s)
{
	struct traffic *t = &s->traffic;

	restart_if_due(s);
	if (t->left == 0 || t->left > s->options.alarms ||
	    sim_now(s) < s->slow.alarm_ms)
		return;
	t->left--;
	traffic_publish(s, t->publishers[t->left % t->roles], 1);
	s->slow.alarm_ms = sim_now(s) + ALARM_MS;
}
