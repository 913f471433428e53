#include "sim/gaps.h"

#include "sim/sim.h"

#define TIMEOUT_MS 4000 /* the longest TO2 beside another announcer */

/* A want does not count if its announcers have evicted the message since. */
static bool has_fetched_since(struct sim *s, uint32_t peer, uint32_t number,
			      int64_t ms)
{
	const struct peer *p = &s->peers.v[peer];
	link_set sources = check_announcers(s, peer, number);

	if (p->wanted_ms == NULL || p->wanted_ms[number] >= ms ||
	    p->choked_ms >= ms || check_choked(s, peer))
		return false;
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		if ((sources & link_bit(i)) != 0 &&
		    check_holds(s, peers_neighbor(s, peer, i), number))
			return true;
	return false;
}

static void note_wanted(struct sim *s, uint32_t peer, const struct range *r)
{
	struct peer *p = &s->peers.v[peer];

	for (struct range v = { r->run, 0, r->first - 1 };
	     check_next_unwanted(s, peer, r->last, &v);)
		for (uint64_t seq = v.first; seq <= v.last; seq++)
			p->wanted_ms[traffic_of(s, &r->run, seq)] = sim_now(s);
}

void gaps_before_step(struct sim *s, uint32_t peer, const struct event *ev)
{
	struct peer *p = &s->peers.v[peer];

	if (!s->options.consumers)
		return;
	if (!check_inquires(s, peer))
		p->audit_ms = sim_now(s);
	if (check_choked(s, peer))
		p->choked_ms = sim_now(s);
	if (ev->kind != EV_CONTROL || ev->control->type != MSG_HAVE)
		return;
	if (p->wanted_ms == NULL)
		p->wanted_ms = sim_alloc(s->traffic.max, sizeof *p->wanted_ms);
	for (size_t i = 0; i < ev->control->have.ranges.n; i++)
		note_wanted(s, peer, &ev->control->have.ranges.v[i]);
}

bool gaps_awaits_slow_source(struct sim *s, uint32_t peer, uint32_t number)
{
	uint8_t asked =
		check_asked_since(s, peer, number, sim_now(s) - TIMEOUT_MS);
	link_set sources = check_announcers(s, peer, number);
	uint64_t rate;

	if (asked == LINK_NONE)
		return false;
	rate = slow_path_rate(s, peers_neighbor(s, peer, asked), peer);
	for (uint8_t i = 0; i < LINK_SLOTS; i++) {
		uint32_t other = peers_neighbor(s, peer, i);

		if ((sources & link_bit(i)) == 0 ||
		    !check_owes_nothing(s, peer, i))
			continue;
		if (slow_path_rate(s, other, peer) > rate &&
		    check_holds(s, other, number))
			return true;
	}
	return false;
}

/* A verdict cannot cover what has reached a neighbor since the peer asked. */
void gaps_check(struct sim *s, uint32_t peer, uint32_t number, const char *who)
{
	const struct published *m = &s->traffic.v[number];
	int64_t ms = s->peers.v[peer].audit_ms;

	if (!s->options.consumers || m->batch == NULL || !check_runs_fit(s))
		return;
	for (uint8_t i = 0; i < LINK_SLOTS; i++) {
		uint32_t other = peers_neighbor(s, peer, i);
		const char *what = NULL;

		if (other == NOBODY || s->peers.v[other].node == NULL)
			continue;
		if (check_held_since(s, other, number, ms))
			what = "holds";
		else if (has_fetched_since(s, other, number, ms))
			what = "is fetching";
		if (what != NULL)
			check_failed(s, "R22",
				     "%s %u gives up seq %u of peer %u, which "
				     "its neighbor %u %s",
				     who, peer, m->seq, m->origin, other, what);
	}
}
