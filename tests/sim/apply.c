/* One step of a node, and its effects. */
#include "sim/apply.h"

#include "sim/sim.h"

/* Events that follow from the effects of a step, at once. */
struct follow_up {
	struct slot_set check, full;
};

/* --- sending ---------------------------------------------------------- */

/* A link did not take it. */
static void overflow(struct follow_up *f, uint8_t slot)
{
	slot_set_add(&f->full, slot);
}

/* Returns the effect's recipients, if the peer has all those links. */
static struct slot_set recipients(struct sim *s, uint32_t peer,
				  const struct effect *e)
{
	struct slot_set to = effect_recipients(e), unknown = to;
	struct slot_set has = peer_slots(&s->peers.v[peer]);

	slot_set_remove_all(&unknown, &has);
	if (slot_set_is_empty(&to) || !slot_set_is_empty(&unknown)) {
		check_failed(s, "effects", "peer %u sends to no link", peer);
		return (struct slot_set){};
	}
	return to;
}

static void send_message(struct sim *s, uint32_t peer, const struct effect *e,
			 struct follow_up *f)
{
	const struct peer *p = &s->peers.v[peer];
	struct frame_head head = { e->send.flags, e->send.hops,
				   slice_body_bytes(&e->send.v) };
	uint32_t number = traffic_number(s, &e->send.v);
	uint32_t count = (uint32_t)slice_count(&e->send.v);
	struct slot_set to = recipients(s, peer, e);

	sim_mix(s, number);
	sim_mix(s, (uint64_t)e->send.flags << 8 | e->send.hops);
	for (uint8_t i; slot_set_take(&to, &i);) {
		unsigned side = net_side(s, p->conn[i], peer, i);

		traffic_sent(s, &e->send.v);
		if (net_message(s, p->conn[i], !side, number, count, &head))
			check_told(s, p->conn[i], side, number, count);
		else
			overflow(f, i);
		edges_check_outbox(s, peer, i);
		if (!is_edge_slot(i) && net_behind(s, p->conn[i], !side) &&
		    !s->net.v[p->conn[i]].side[side].watching)
			overflow(f, i);
	}
}

static void say(struct sim *s, uint32_t peer, const struct effect *e,
		struct follow_up *f)
{
	const struct peer *p = &s->peers.v[peer];
	struct control *c = control_new(s, &e->say);
	struct slot_set to = recipients(s, peer, e);

	for (uint8_t i; slot_set_take(&to, &i);) {
		unsigned side = net_side(s, p->conn[i], peer, i);

		traffic_said(s, &e->say, c->bytes);
		if (net_control(s, p->conn[i], !side, ITEM_CONTROL, c, 0))
			check_told_list(s, p->conn[i], side, &e->say);
		else
			overflow(f, i);
	}
	control_release(c);
}

static void say_bye(struct sim *s, uint32_t conn, unsigned to,
		    enum bye_reason why)
{
	struct message m = { .type = MSG_BYE, .bye = { .reason = why } };
	struct control *c = control_new(s, &m);

	/* Behind a full outbox it does not fit either; the end comes anyway. */
	if (!net_control(s, conn, to, ITEM_CONTROL, c, 0))
		net_down(s, conn, to);
	control_release(c);
}

/* --- links come and go ------------------------------------------------ */

static void enter(struct sim *s, uint32_t peer, uint32_t conn, unsigned side,
		  uint8_t slot)
{
	struct peer *p = &s->peers.v[peer];
	struct side *e = &s->net.v[conn].side[side];

	p->conn[slot] = conn;
	p->links |= link_bit(slot);
	if (is_edge_slot(slot))
		slot_set_add(&p->edges, slot);
	s->check.links_changed = true;
	e->state = SIDE_LINKED;
	e->slot = slot;
	check_linked(s, conn, side);
	if (is_edge_slot(slot))
		return;
	values_linked(s, peer, slot);
	if (p->linked_ms < 0) {
		p->linked_ms = sim_now(s);
		p->first_owed = s->traffic.n;
	}
}

static void dial(struct sim *s, uint32_t peer, const struct effect *e)
{
	struct message m = { .type = MSG_PEER_REQUEST,
			     .peer_request = e->dial.request };
	uint32_t to = peers_at(s, &e->dial.to);
	struct item refused = { .kind = ITEM_DIAL_FAILED,
				.peer = peer,
				.number = e->dial.id,
				.flags = DIAL_REFUSED };
	struct control *c;
	uint32_t conn;
	int64_t base;

	if (addr_is_relayed(&e->dial.to) && !net_can_relay(s, peer, to))
		refused.flags = DIAL_FAILED;
	if (to != NOBODY && s->peers.v[to].key != s->peers.v[peer].key)
		refused.flags = DIAL_FAILED;
	if (to == NOBODY || refused.flags == DIAL_FAILED) {
		queue_push(&s->queue, sim_now(s) + 1, &refused);
		return;
	}
	conn = net_connect(s, peer, to, e->dial.id);
	base = s->net.v[conn].base_ms;
	net_push(s, sim_now(s) + s->config.overlay.dial_timeout_ms,
		 ITEM_DIAL_TIMER, conn, 0);
	if (net_cut(s, &s->net.v[conn]) || s->peers.v[to].reach == REACH_NONE)
		return; /* nobody answers the SYN */
	if (s->peers.v[to].state == PEER_GONE) {
		net_close(s, conn, 0, SIDE_CLOSED);
		queue_push(&s->queue, sim_now(s) + net_delay(s, 2 * base),
			   &refused);
		return;
	}
	s->net.v[conn].asked_ms = sim_now(s) + 2 * base;
	c = control_new(s, &m);
	net_control(s, conn, 1, ITEM_REQUEST, c, 2 * base);
	control_release(c);
}

static void answer_request(struct sim *s, uint32_t peer, const struct effect *e)
{
	uint32_t conn = (uint32_t)e->conn;
	struct control *c = control_new(s, &e->say);

	if (e->link != LINK_NONE)
		enter(s, peer, conn, 1, e->link);
	net_control(s, conn, 0, ITEM_REPLY, c, 0);
	control_release(c);
	if (e->link == LINK_NONE)
		net_close(s, conn, 1, SIDE_CLOSED);
}

static void refuse(struct sim *s, const struct effect *e)
{
	uint32_t conn = (uint32_t)e->conn;

	say_bye(s, conn, 1, e->unlink.bye);
	net_close(s, conn, 0, SIDE_DRAIN);
}

static void unlink_slot(struct sim *s, uint32_t peer, const struct effect *e)
{
	struct peer *p = &s->peers.v[peer];
	uint32_t conn = p->conn[e->link];
	unsigned side = net_side(s, conn, peer, e->link);

	p->links &= (link_set)~link_bit(e->link);
	slot_set_remove(&p->edges, e->link);
	p->conn[e->link] = NOBODY;
	s->check.links_changed = true;
	if (e->unlink.cause == UNLINK_BYE_SENT)
		say_bye(s, conn, !side, e->unlink.bye);
	else if (e->unlink.cause != UNLINK_BYE_GOT)
		net_down(s, conn, !side);
	net_close(s, conn, side,
		  e->unlink.cause <= UNLINK_BYE_GOT ? SIDE_DRAIN : SIDE_CLOSED);
}

static void watch(struct sim *s, uint32_t peer, uint8_t slot)
{
	uint32_t conn = s->peers.v[peer].conn[slot];
	unsigned side = net_side(s, conn, peer, slot);

	s->net.v[conn].side[side].watching = true;
	net_watch(s, conn, side);
}

/* --- all effects ------------------------------------------------------ */

static void deliver(struct sim *s, uint32_t peer, const struct slice *v,
		    const struct cause *about)
{
	uint32_t number = traffic_number(s, v);

	for (uint32_t i = 0; i < slice_count(v); i++)
		traffic_deliver(s, peer, number + i, about->hops);
	if (s->lines.on)
		slow_delivered(s, peer);
}

static void mix_effect(struct sim *s, uint32_t peer, const struct effect *e)
{
	sim_mix(s, (uint64_t)peer << 32 | (uint64_t)e->kind << 24 |
			   (uint64_t)e->link << 16 | e->links);
	for (size_t i = 0; s->options.edges > 0 && i < SLOT_SET_WORDS; i++)
		sim_mix(s, e->edges.words[i]);
	sim_mix(s, (uint64_t)sim_now(s) << 24 ^ e->conn);
	if (e->kind == EF_SEED)
		sim_mix(s, e->seed.seed << 8 | (unsigned)e->seed.question);
	else if (e->kind == EF_DEATH)
		sim_mix(s, e->death.seeds ^ e->death.death.id.incarnation);
	else if (e->kind == EF_UNLINK || e->kind == EF_REFUSE)
		sim_mix(s, (uint64_t)e->unlink.cause << 8 | e->unlink.bye);
	else if (e->kind == EF_DIAL)
		sim_mix(s, (uint64_t)e->dial.id << 32 |
				   (uint64_t)e->dial.to.ip[2] << 8 |
				   e->dial.to.ip[3]);
	else if (e->kind == EF_LOST)
		sim_mix(s, e->lost.first ^ e->lost.last << 32);
}

static void table_changed(struct sim *s, uint32_t peer,
			  const struct cause *about)
{
	if (s->options.machines)
		machines_changed(s, peer);
	else if (s->options.writes > 0)
		values_changed(s, peer, about->conn);
}

static void apply(struct sim *s, uint32_t peer, const struct effect *e,
		  const struct cause *about, struct follow_up *f)
{
	mix_effect(s, peer, e);
	switch (e->kind) {
	case EF_SEND:
		send_message(s, peer, e, f);
		break;
	case EF_SAY:
		say(s, peer, e, f);
		break;
	case EF_VERDICT:
		answer_request(s, peer, e);
		break;
	case EF_DIAL:
		dial(s, peer, e);
		break;
	case EF_ADOPT:
		enter(s, peer, (uint32_t)e->conn, 0, e->link);
		break;
	case EF_REFUSE:
		refuse(s, e);
		break;
	case EF_UNLINK:
		unlink_slot(s, peer, e);
		break;
	case EF_SEED:
		seedside_ask(s, peer, e);
		break;
	case EF_DEATH:
		seedside_report(s, peer, e);
		break;
	case EF_LEAVE:
		seedside_leave(s, peer);
		break;
	case EF_DELIVER:
		deliver(s, peer, &e->deliver, about);
		break;
	case EF_LOST:
		traffic_lost(s, peer, &e->lost);
		break;
	case EF_CHECK:
		slot_set_add(&f->check, e->link);
		break;
	case EF_WATCH:
		watch(s, peer, e->link);
		break;
	case EF_JOINED:
		check_joined(s, peer, e);
		break;
	case EF_SYNCED:
		peers_synced(s, peer);
		break;
	case EF_RENAMED:
		check_failed(s, "R24", "peer %u gave up its identity", peer);
		break;
	case EF_VALUES:
		table_changed(s, peer, about);
		break;
	case EF_DUPLICATE:
	case EF_FOUND:
	case EF_NOT_FOUND:
	case EF_SETTLED:
	case EF_MISSED:
	case EF_ADDRESS:
		break; /* for people */
	}
}

void apply_retime(struct sim *s, uint32_t peer)
{
	struct peer *p = &s->peers.v[peer];
	struct item it = { .kind = ITEM_TICK, .peer = peer };
	int64_t due = node_deadline_ms(p->node);

	if (due >= p->tick_ms)
		return;
	if (due < sim_now(s))
		due = sim_now(s);
	p->tick_ms = due;
	queue_push(&s->queue, due, &it);
}

static void follow(struct sim *s, uint32_t peer, enum event_kind kind,
		   struct slot_set set)
{
	struct event ev = { .kind = kind };

	for (uint8_t i; slot_set_take(&set, &i);) {
		ev.link = i;
		if (!peer_has_link(&s->peers.v[peer], i))
			continue;
		ev.bytes_wait = kind == EV_CHECKED && s->lines.on &&
				lines_bytes_wait(s, peer, i);
		s->traffic.full += kind == EV_FULL;
		peers_step(s, peer, &ev, &(struct cause){ NOBODY, NOBODY, 0 });
	}
}

void peers_step(struct sim *s, uint32_t peer, const struct event *ev,
		const struct cause *about)
{
	struct peer *p = &s->peers.v[peer];
	struct follow_up f = {};

	gaps_before_step(s, peer, ev);
	node_step(p->node, sim_now(s), ev, &s->effects);
	s->steps++;
	for (size_t i = 0; i < s->effects.n; i++)
		apply(s, peer, &s->effects.v[i], about, &f);
	if (p->consumer != NULL)
		consumer_feed(p->consumer, ev);
	check_step(s, peer, ev);
	apply_retime(s, peer);
	s->depth++;
	follow(s, peer, EV_CHECKED, f.check);
	slot_set_remove_all(&f.full, &s->told_full);
	slot_set_add_all(&s->told_full, &f.full);
	follow(s, peer, EV_FULL, f.full);
	if (--s->depth == 0)
		s->told_full = (struct slot_set){};
}
