#include "sim/slow.h"

#include "sim/sim.h"

#include <sys/param.h>

#define BYTES_PER_MS 125 /* of 1 Mbit/s */
#define FROZEN_MS 30000
#define LASTS_MS 20000 /* after the stream; then the slow line recovers */
#define WHOLE_MBITS                                               \
	16 /* a publisher's neighbor gets everything from here on \
	    */
/* Healthy machines may take this long to notice the slow one, and so many
 * one-way trips to get around it. */
#define NOTICE_MS 1500
#define DETOUR_TRIPS 10

uint64_t slow_rate(const struct sim *s, uint32_t peer)
{
	const struct options *o = &s->options;
	bool slow = peer == s->slow.peer && !s->slow.spared &&
		    o->slow_mbits > 0 &&
		    (s->traffic.left > 0 || sim_now(s) < s->faults.end_ms);

	if (has_shops(s))
		slow = is_shop(s, peer) && !has_slow_source(s);
	return (uint64_t)((slow ? o->slow_mbits : o->line_mbits) *
			  BYTES_PER_MS) +
	       1;
}

uint64_t slow_path_rate(const struct sim *s, uint32_t from, uint32_t to)
{
	if (has_slow_source(s) && from == s->options.servers - 1 &&
	    is_shop(s, to))
		return (uint64_t)(s->options.slow_mbits * BYTES_PER_MS) + 1;
	return slow_rate(s, to);
}

/* --- which machine ----------------------------------------------------- */

/* Returns the peer's parent in the first publisher's tree, or NOBODY. */
static uint32_t parent_of(const struct sim *s, uint32_t peer)
{
	struct identity run =
		peers_identity(&s->peers.v[s->traffic.publishers[0]]);

	return peers_neighbor(s, peer, check_parent(s, peer, &run));
}

static uint32_t count_children(const struct sim *s, uint32_t peer)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < s->peers.n; i++)
		n += parent_of(s, i) == peer;
	return n;
}

/* Returns how well the peer suits the options. A small network may have none
 * that suits them fully. */
static uint32_t suitability(const struct sim *s, uint32_t peer)
{
	uint32_t publisher = s->traffic.publishers[0], n = s->peers.n;
	uint32_t score = s->peers.v[peer].reach == REACH_RELAYED ? 2 : 1;
	bool linked = false;

	for (uint32_t i = 0; i < s->traffic.roles; i++)
		if (s->traffic.publishers[i] == peer)
			return 0;
	score += peer_is_edge(&s->peers.v[peer]) ? 4 : 0;
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		linked |= peers_neighbor(s, peer, i) == publisher;
	if (s->options.slow_place == SLOW_NEIGHBOR)
		return score + 2u * (parent_of(s, peer) == publisher);
	if (s->options.slow_place == SLOW_FAR)
		return score + 2u * !linked;
	return count_children(s, peer) > 0 ? score * n + count_children(s, peer)
					   : score;
}

/* --- the stream -------------------------------------------------------- */

static void plan_tick(struct sim *s)
{
	queue_push(&s->queue, sim_now(s) + 1,
		   &(struct item){ .kind = ITEM_LINES });
}

void slow_begin(struct sim *s)
{
	const struct config_gossip *c = &s->config.gossip;
	struct slow *w = &s->slow;
	struct slice first = traffic_slice(s, 0, 1);

	for (uint32_t i = 0; i < s->peers.n; i++)
		if (suitability(s, i) > suitability(s, w->peer))
			w->peer = i;
	w->fed_directly = parent_of(s, w->peer) == s->traffic.publishers[0];
	w->children = count_children(s, w->peer);
	w->senders = sim_alloc(s->traffic.roles, sizeof *w->senders);
	w->begun_ms = sim_now(s);
	w->usual_ms = -1;
	w->stores =
		(double)s->traffic.left *
		MAX((double)check_store_size(&first) / (double)c->store_bytes,
		    1 / (double)c->store_messages);
	if (s->options.slow_mbits <= 0 && !w->spared) {
		s->faults.end_ms = sim_now(s) + FROZEN_MS;
		peers_pause(s, w->peer, s->faults.end_ms);
	}
	if (has_shops(s))
		shops_begin(s);
	lines_begin(s);
	plan_tick(s);
}

/* A publisher that has waited does not make up for the time. */
static void publish(struct sim *s, uint32_t role)
{
	struct traffic *t = &s->traffic;
	struct sender *p = &s->slow.senders[role];
	double now_ms = (double)sim_now(s);

	while (t->left > s->options.alarms && !flow_waits(s, &p->waiter) &&
	       p->next_ms < now_ms + 1) {
		uint32_t count =
			traffic_batch_size(s, t->left - s->options.alarms);

		t->left -= count;
		s->faults.end_ms = MAX(s->faults.end_ms, sim_now(s) + LASTS_MS);
		p->next_ms = MAX(p->next_ms, now_ms) +
			     1000.0 * count * t->roles / s->options.rate;
		flow_begin(s);
		traffic_publish(s, t->publishers[role], count);
		flow_end(s, &p->waiter, t->publishers[role], LINK_NONE);
	}
}

/* Ends the slow machine's links at even distances in the stream. */
static void relink_if_due(struct sim *s)
{
	const struct options *o = &s->options;
	struct slow *w = &s->slow;
	const struct peer *p = &s->peers.v[w->peer];
	uint64_t part = o->messages * o->publishers / (o->relinks + 1);

	if (w->relinks == o->relinks || s->traffic.n < part * (w->relinks + 1))
		return;
	w->relinks++;
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		for (unsigned k = 0; k < 2 && (p->links & link_bit(i)) != 0;
		     k++)
			net_down(s, p->conn[i], k);
}

void slow_tick(struct sim *s)
{
	relink_if_due(s);
	lines_tick(s);
	for (uint32_t i = 0; i < s->traffic.roles; i++)
		publish(s, i);
	shops_tick(s);
	plan_tick(s);
}

void slow_delivered(struct sim *s, uint32_t peer)
{
	s->flow.delivered = true;
	if (peer != s->slow.peer)
		s->slow.took_ms = sim_now(s) - s->slow.begun_ms;
}

/* --- the verdict ------------------------------------------------------- */

/* Counts the messages that the peer lacks, or has reported as lost. */
static uint32_t count_lost(const struct sim *s, uint32_t peer)
{
	const struct peer *p = &s->peers.v[peer];
	uint32_t n = 0;

	for (uint32_t i = 0; i < s->traffic.n; i++)
		n += !traffic_has(p->got, i) ||
		     (p->waived != NULL && traffic_has(p->waived, i));
	return n;
}

bool slow_forbids_waiting(const struct sim *s)
{
	return s->slow.stores < 1.0 / 3;
}

void slow_check_losses(struct sim *s)
{
	const struct options *o = &s->options;
	const struct slow *w = &s->slow;
	bool whole = w->fed_directly && o->publishers == 1 &&
		     !peer_is_edge(&s->peers.v[w->peer]) &&
		     o->slow_mbits >= WHOLE_MBITS;

	for (uint32_t i = 0; i < s->peers.n; i++)
		if ((i != w->peer || whole) && count_lost(s, i) > 0)
			check_failed(s, "slow machine",
				     "%s peer %u loses %u messages",
				     i != w->peer ? "healthy" : "slow", i,
				     count_lost(s, i));
}

void slow_check_delay(struct sim *s)
{
	const struct options *o = &s->options;
	const struct slow *w = &s->slow;

	if (slow_forbids_waiting(s) &&
	    w->took_ms >
		    w->usual_ms + NOTICE_MS + DETOUR_TRIPS * o->latency_max_ms)
		check_failed(s, "slow machine",
			     "healthy peers take %lld ms beside peer %u, and "
			     "%lld ms if it is healthy",
			     (long long)w->took_ms, w->peer,
			     (long long)w->usual_ms);
}
