#include "sim/shops.h"

#include "sim/sim.h"

#include <stdlib.h>

#define UNLINK_MS 25000 /* neighbors have dropped an offline shop by then */
#define MISSED_MS 20000
#define ALARM_MS 5000
#define RESTART_MS 2000 /* a publisher rests before and after its restart */
/* The time to fetch a message from a fast neighbor. In sim-sweep.sh --sources,
 * the slowest of the fast lines needs 7 s for the largest backlog. */
#define FETCH_S 8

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

enum source { NO_SOURCE, SLOW_PATH, FAST_PATH };

/* Returns the best path to a neighbor that holds the message. */
static enum source best_source(struct sim *s, uint32_t peer, uint32_t number)
{
	enum source best = NO_SOURCE;

	for (uint8_t i = 0; i < LINK_SLOTS; i++) {
		uint32_t other = peers_neighbor(s, peer, i);

		if (other == NOBODY || !check_holds(s, other, number))
			continue;
		if (slow_path_rate(s, other, peer) == slow_rate(s, peer))
			return FAST_PATH;
		best = SLOW_PATH;
	}
	return best;
}

/* Adds a second to each message that the peer could fetch over a fast path.
 * R10 fetches a run's oldest first, so one that only the slow server holds may
 * delay all later ones of its publisher. */
static void count_offers(struct sim *s, uint32_t peer)
{
	struct peer *p = &s->peers.v[peer];
	bool *is_delayed; /* for each publisher */

	if (p->state != PEER_RUNS)
		return;
	is_delayed = sim_alloc(s->peers.n, sizeof *is_delayed);
	if (p->offered_s == NULL)
		p->offered_s = sim_alloc(s->traffic.max, sizeof *p->offered_s);
	for (uint32_t i = 0; i < s->traffic.n; i++) {
		uint32_t origin = s->traffic.v[i].origin;
		enum source source;

		if (is_delayed[origin] || traffic_has(p->got, i))
			continue;
		source = best_source(s, peer, i);
		is_delayed[origin] = source == SLOW_PATH;
		if (source == FAST_PATH)
			p->offered_s[i]++;
	}
	free(is_delayed);
}

void shops_check_loss(struct sim *s, uint32_t peer, uint32_t number)
{
	const struct published *m = &s->traffic.v[number];
	const uint32_t *offered_s = s->peers.v[peer].offered_s;

	if (offered_s != NULL && offered_s[number] >= FETCH_S)
		check_failed(s, "R10",
			     "peer %u loses seq %u of peer %u, which a fast "
			     "neighbor held for %u s",
			     peer, m->seq, m->origin, offered_s[number]);
}

void shops_tick(struct sim *s)
{
	struct traffic *t = &s->traffic;

	if (has_slow_source(s) && sim_now(s) % 1000 == 0)
		for (uint32_t i = 0; i < s->peers.n; i++)
			count_offers(s, i);
	restart_if_due(s);
	if (t->left == 0 || t->left > s->options.alarms ||
	    sim_now(s) < s->slow.alarm_ms)
		return;
	t->left--;
	traffic_publish(s, t->publishers[t->left % t->roles], 1);
	s->slow.alarm_ms = sim_now(s) + ALARM_MS;
}
