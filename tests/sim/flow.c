#include "sim/flow.h"

#include "sim/sim.h"

#include <sys/param.h>

#define PROGRESS_MS 50

static bool forwards(const struct waiter *w)
{
	return w->from != LINK_NONE;
}

static const struct node *node_of(const struct sim *s, const struct waiter *w)
{
	return s->peers.v[w->peer].node;
}

/* Returns the links that are up and not congested. */
static link_set usable(const struct sim *s, const struct waiter *w)
{
	return (link_set)(s->peers.v[w->peer].links &
			  ~check_congested(s, w->peer));
}

static uint64_t high_of(const struct sim *s, const struct waiter *w,
			uint8_t slot)
{
	const struct config_gossip *c = &s->config.gossip;
	uint64_t high = forwards(w) ? c->outbox_max / 8 * 3 : c->outbox_high;

	if ((node_trailing(node_of(s, w)) & link_bit(slot)) != 0)
		return MAX(high, c->outbox_max / 4 * 3);
	return high;
}

static bool is_full(struct sim *s, const struct waiter *w, uint8_t slot)
{
	return (usable(s, w) & link_bit(slot)) != 0 &&
	       pipe_backlog(lines_out(s, w->peer, slot)) > high_of(s, w, slot);
}

static void tell(struct sim *s, const struct waiter *w, enum event_kind kind,
		 uint8_t slot)
{
	struct event ev = { .kind = kind, .link = slot };

	ev.sent = lines_out(s, w->peer, slot)->sent;
	s->traffic.full += kind == EV_FULL;
	peers_step(s, w->peer, &ev, &(struct cause){ NOBODY, NOBODY, 0 });
}

/* --- for trailing neighbors -------------------------------------------- */

static bool is_held(const struct sim *s, const struct waiter *w)
{
	link_set links = (link_set)~link_bit(w->from);

	return node_hold_ms(node_of(s, w), links & node_trailing(node_of(s, w)),
			    forwards(w)) > sim_now(s);
}

static bool waits_for_trailing(struct sim *s, struct waiter *w)
{
	link_set links = node_trailing(node_of(s, w));

	if (links == 0 || sim_now(s) >= w->deadline_ms)
		return false;
	if (sim_now(s) < w->look_ms && is_held(s, w))
		return true;
	w->look_ms = sim_now(s) + PROGRESS_MS;
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		if ((links & link_bit(i)) != 0 && i != w->from)
			tell(s, w, EV_SLOW, i);
	return is_held(s, w);
}

static bool has_other_link(struct sim *s, const struct waiter *w, uint8_t slow)
{
	link_set links = usable(s, w) & (link_set)~node_trailing(node_of(s, w));

	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		if (i != slow && (links & link_bit(i)) != 0 &&
		    !is_full(s, w, i))
			return true;
	return false;
}

static void let_trail(struct sim *s, const struct waiter *w, uint8_t slot)
{
	struct pipe *p = lines_out(s, w->peer, slot);
	bool slow = p->waited_bytes < p->waited_ms * FAST_BYTES_PER_MS;

	if (p->waited_ms < SLOW_SPAN_MS)
		return;
	p->waited_ms = p->waited_bytes = 0;
	if (slow && (forwards(w) || has_other_link(s, w, slot)))
		tell(s, w, EV_SLOW, slot);
}

/* --- for room ---------------------------------------------------------- */

static bool waits_for_link(struct sim *s, struct waiter *w, uint8_t slot)
{
	int64_t now_ms = sim_now(s);
	struct pipe *p;

	if ((usable(s, w) & link_bit(slot)) == 0)
		return false;
	p = lines_out(s, w->peer, slot);
	if (w->span_ms < 0) {
		w->span_ms = now_ms;
		return is_full(s, w, slot);
	}
	p->waited_ms++;
	p->waited_bytes += p->moved;
	if (!is_full(s, w, slot) || now_ms - w->span_ms >= SLOW_SPAN_MS) {
		w->span_ms = now_ms;
		let_trail(s, w, slot);
	}
	if (now_ms >= w->deadline_ms ||
	    now_ms - MAX(p->moved_ms, w->since_ms) >=
		    s->config.gossip.forward_wait_ms) {
		w->stalled |= link_bit(slot);
		return false;
	}
	return is_full(s, w, slot);
}

bool flow_waits(struct sim *s, struct waiter *w)
{
	if (!w->waits)
		return false;
	for (uint8_t i = 0; w->links != 0; i++) {
		if ((w->links & link_bit(i)) == 0)
			continue;
		if (waits_for_link(s, w, i))
			return true;
		w->links &= (link_set)~link_bit(i);
		w->span_ms = -1;
	}
	for (uint8_t i = 0; w->stalled != 0; i++) {
		if ((w->stalled & link_bit(i)) != 0 && is_full(s, w, i))
			tell(s, w, EV_FULL, i);
		w->stalled &= (link_set)~link_bit(i);
	}
	w->waits = w->holds && (waits_for_trailing(s, w) ||
				sim_now(s) < MIN(w->pause_ms, w->deadline_ms));
	return w->waits;
}

void flow_begin(struct sim *s)
{
	s->flow = (struct flow){ 0 };
}

void flow_end(struct sim *s, struct waiter *w, uint32_t peer, uint8_t from)
{
	const struct config_gossip *c = &s->config.gossip;
	bool reads = from != LINK_NONE;

	*w = (struct waiter){
		.waits = true,
		.holds = !reads || s->flow.delivered,
		.peer = peer,
		.from = from,
		.links = s->flow.touched,
		.since_ms = sim_now(s),
		.deadline_ms =
			sim_now(s) + (reads ? c->slow_ms : c->publish_wait_ms),
		.span_ms = -1,
	};
	if (s->peers.v[peer].node != nullptr)
		w->pause_ms = node_pause_ms(node_of(s, w), reads);
}
