#include "sim/visitors.h"

#include "sim/sim.h"

#include <stdlib.h>

#define SPREAD_BYTES \
	16384        /* the largest first message that is flagged spread */
#define LOOK_MS 5000 /* without an answer, try another peer */
#define AGAIN_MS 200 /* after a refusal, try again sooner */
#define TRIES 20
#define CLOCKS 10 /* of this many, one says 1970 and one is a day ahead */
#define DAY_MS INT64_C(86400000)

void visitors_init(struct sim *s)
{
	struct visitors *all = &s->visitors;

	rng_init(&all->rng, s->options.seed ^ 0x7669736974);
	if (s->options.visitors == 0)
		return;
	all->v = sim_alloc(s->options.visitors, sizeof *all->v);
	all->seats = sim_alloc(VISITOR_SEATS, sizeof *all->seats);
	for (uint32_t i = 0; i < VISITOR_SEATS; i++) {
		all->seats[i].look_ms = -1;
		all->empty[all->empty_n++] = i;
	}
}

void visitors_free(struct sim *s)
{
	free(s->visitors.v);
	free(s->visitors.seats);
}

bool visitors_seat(const struct sim *s, uint32_t peer)
{
	return peer >= s->peers.cap;
}

const struct visit *visitors_at(const struct sim *s, uint32_t place)
{
	uint32_t visit = place - s->peers.cap;

	return place >= s->peers.cap && visit < s->visitors.n
		       ? &s->visitors.v[visit]
		       : NULL;
}

int64_t visitors_clock(const struct sim *s, uint32_t number)
{
	if (s->options.visitors == 0 || number % CLOCKS > 1)
		return 0;
	return number % CLOCKS == 0 ? -(int64_t)SIM_EPOCH_MS : DAY_MS;
}

/* --- joining ---------------------------------------------------------- */

static void look_at(struct sim *s, uint32_t seat, int64_t ms)
{
	struct item it = { .kind = ITEM_VISIT, .number = seat };

	s->visitors.seats[seat].look_ms = sim_now(s) + ms;
	queue_push(&s->queue, sim_now(s) + ms, &it);
}

static void dial(struct sim *s, uint32_t seat, unsigned link)
{
	struct seat *v = &s->visitors.seats[seat];
	uint32_t self = s->peers.cap + seat;
	uint32_t to = peers_draw(s, &s->visitors.rng);
	struct message m = { .type = MSG_PEER_REQUEST };
	struct control *c;
	uint32_t conn;

	/* A peer accepts only one link from a visitor. */
	if (to == NOBODY || (link > 0 && v->conn[0] != NOBODY &&
			     s->net.v[v->conn[0]].side[1].peer == to))
		return;
	conn = net_connect(s, self, to, 0);
	if (net_cut(s, &s->net.v[conn])) {
		net_close(s, conn, 1, SIDE_CLOSED);
		net_close(s, conn, 0, SIDE_CLOSED);
		return;
	}
	v->conn[link] = conn;
	m.peer_request.id = peers_identity(&s->peers.v[self]);
	/* Not every release declines the history. */
	m.peer_request.says_history = sim_chance(&s->visitors.rng, 2) == 0;
	c = control_new(s, &m);
	net_control(s, conn, 1, ITEM_REQUEST, c, 2 * s->net.v[conn].base_ms);
	control_release(c);
}

static void try_links(struct sim *s, uint32_t seat)
{
	unsigned links = 1 + sim_chance(&s->visitors.rng, VISITOR_LINKS);

	s->visitors.seats[seat].tries++;
	for (unsigned i = 0; i < links; i++)
		dial(s, seat, i);
	look_at(s, seat, LOOK_MS);
}

static void come(struct sim *s)
{
	struct visitors *all = &s->visitors;
	uint32_t seat = all->empty[--all->empty_n];
	uint32_t self = s->peers.cap + seat;
	struct visit *v = &all->v[all->n];
	struct peer *p = &s->peers.v[self];

	*p = (struct peer){ .place = s->peers.cap + all->n,
			    .clock_ms = visitors_clock(s, all->n),
			    .half = (uint8_t)sim_chance(&all->rng, 2) };
	p->incarnation = peers_time(s, p);
	all->seats[seat] = (struct seat){ .visit = all->n };
	for (unsigned i = 0; i < VISITOR_LINKS; i++)
		all->seats[seat].conn[i] = NOBODY;
	v->first = s->traffic.n;
	v->count = 1 + sim_chance(&all->rng, s->options.visitor_messages);
	all->n++;
	for (uint32_t i = 0, n; i < v->count; i += n) {
		n = traffic_batch_size(s, v->count - i);
		traffic_note(s, self, i + 1, n);
	}
	try_links(s, seat);
}

static void plan_next(struct sim *s)
{
	struct item it = { .kind = ITEM_VISIT, .number = NOBODY };

	s->visitors.next_ms += 1000 / s->options.visitor_rate;
	if (s->visitors.n < s->options.visitors)
		queue_push(&s->queue, (int64_t)s->visitors.next_ms, &it);
}

void visitors_begin(struct sim *s)
{
	s->visitors.next_ms = (double)sim_now(s);
	plan_next(s);
}

int64_t visitors_ms(const struct sim *s)
{
	return (int64_t)(s->options.visitors * 1000.0 /
			 s->options.visitor_rate);
}

bool visitors_over(const struct sim *s)
{
	return s->visitors.n == s->options.visitors &&
	       (s->visitors.n == 0 || s->visitors.empty_n == VISITOR_SEATS);
}

/* --- leaving ---------------------------------------------------------- */

static void hang_up(struct sim *s, uint32_t seat, unsigned link, bool bye)
{
	uint32_t *conn = &s->visitors.seats[seat].conn[link];
	struct message m = { .type = MSG_BYE,
			     .bye = { .reason = BYE_SHUTDOWN } };

	if (*conn == NOBODY)
		return;
	if (bye) {
		struct control *c = control_new(s, &m);

		net_control(s, *conn, 1, ITEM_CONTROL, c, 0);
		control_release(c);
	} else {
		net_down(s, *conn, 1);
	}
	net_close(s, *conn, 0, SIDE_CLOSED);
	*conn = NOBODY;
}

static void leave(struct sim *s, uint32_t seat)
{
	struct visitors *all = &s->visitors;
	const struct visit *v = &all->v[all->seats[seat].visit];

	for (unsigned i = 0; i < VISITOR_LINKS; i++)
		hang_up(s, seat, i, true);
	for (uint32_t i = 0; i < v->count; i++)
		traffic_unuse(s, v->first + i);
	all->seats[seat].look_ms = -1;
	all->empty[all->empty_n++] = seat;
}

/* No peer has confirmed the messages yet: tries another, or gives up. */
static void look(struct sim *s, uint32_t seat)
{
	for (unsigned i = 0; i < VISITOR_LINKS; i++)
		hang_up(s, seat, i, false);
	if (s->visitors.seats[seat].tries < TRIES) {
		try_links(s, seat);
	} else {
		s->visitors.unheard++;
		leave(s, seat);
	}
}

void visitors_arrive(struct sim *s, const struct item *it)
{
	if (it->number != NOBODY) {
		if (s->visitors.seats[it->number].look_ms == it->at_ms)
			look(s, it->number);
		return;
	}
	if (s->visitors.empty_n > 0 && s->peers.alive_n > 0)
		come(s);
	plan_next(s);
}

/* --- frames ----------------------------------------------------------- */

static void speak(struct sim *s, uint32_t seat, uint32_t conn)
{
	const struct visitors *all = &s->visitors;
	const struct visit *v = &all->v[all->seats[seat].visit];
	struct message ask = { .type = MSG_LIVELINESS,
			       .liveliness = { .nonce = 1 } };
	struct control *c = control_new(s, &ask);

	for (uint32_t i = 0, n; i < v->count; i += n) {
		struct slice some = traffic_slice(s, v->first + i, 1);
		struct frame_head head = { 0 };

		if (i > 0)
			some.last = batch_all(some.batch).last;
		else if (slice_body_bytes(&some) <= SPREAD_BYTES)
			head.flags = FRAME_SPREAD;
		head.body_bytes = slice_body_bytes(&some);
		n = (uint32_t)slice_count(&some);
		traffic_sent(s, &some);
		net_message(s, conn, 1, v->first + i, n, &head);
	}
	net_control(s, conn, 1, ITEM_CONTROL, c, 0);
	control_release(c);
}

static void refused(struct sim *s, uint32_t seat, unsigned link)
{
	const struct seat *v = &s->visitors.seats[seat];

	hang_up(s, seat, link, false);
	for (unsigned i = 0; i < VISITOR_LINKS; i++)
		if (v->conn[i] != NOBODY)
			return;
	look_at(s, seat, 1 + sim_chance(&s->visitors.rng, AGAIN_MS));
}

void visitors_hear(struct sim *s, const struct item *it)
{
	uint32_t seat = it->peer - s->peers.cap;
	const struct seat *v = &s->visitors.seats[seat];
	const struct control *c = it->body;
	unsigned link = 0;

	while (link < VISITOR_LINKS && v->conn[link] != it->conn)
		link++;
	if (link == VISITOR_LINKS || it->kind == ITEM_MESSAGE)
		return; /* the visitor has left, or does not read */
	if (it->kind == ITEM_REPLY && c->m.peer_reply.verdict == PEER_ACCEPTED)
		speak(s, seat, it->conn);
	else if (it->kind != ITEM_CONTROL || c->m.type == MSG_BYE)
		refused(s, seat, link);
	else if (c->m.type == MSG_LIVELINESS_REPLY)
		leave(s, seat);
}
