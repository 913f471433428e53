#include "sim/lines.h"

#include "sim/sim.h"

#include <stdlib.h>
#include <sys/param.h>

#define SOCKET_BYTES 262144   /* a buffer of the kernel; see sock_keep_short */
#define TUNED_BYTES (2 << 20) /* the most that distance adds to it */

void lines_begin(struct sim *s)
{
	s->lines.on = true;
	lines_pipe(s, s->net.n - 1, 0);
	s->lines.downlinks =
		sim_alloc(s->peers.cap, sizeof *s->lines.downlinks);
}

void lines_free(struct sim *s)
{
	for (size_t i = 0; i < s->lines.n; i++) {
		struct pipe *p = s->lines.v[i];

		for (size_t k = p->read_n; k < p->n; k++)
			control_release(p->v[k].item.body);
		free(p->v);
		free(p);
	}
	free(s->lines.v);
	free(s->lines.downlinks);
}

struct pipe *lines_pipe(struct sim *s, uint32_t conn, unsigned to)
{
	struct lines *l = &s->lines;

	while (l->n < 2 * ((size_t)conn + 1)) {
		l->v = sim_grow(l->v, &l->cap, l->n + 1, sizeof(struct pipe *));
		l->v[l->n++] = sim_alloc(1, sizeof(struct pipe));
	}
	return l->v[2 * conn + to];
}

struct pipe *lines_out(struct sim *s, uint32_t peer, uint8_t slot)
{
	uint32_t conn = s->peers.v[peer].conn[slot];

	return lines_pipe(s, conn, !net_side(s, conn, peer, slot));
}

bool lines_bytes_wait(struct sim *s, uint32_t peer, uint8_t slot)
{
	uint32_t conn = s->peers.v[peer].conn[slot];
	const struct pipe *p =
		lines_pipe(s, conn, net_side(s, conn, peer, slot));

	return p->landed > p->read || p->carried_n < p->n;
}

/* --- the sender ------------------------------------------------------- */

static uint64_t rate_of(const struct sim *s, const struct conn *c, unsigned to)
{
	return slow_path_rate(s, c->side[!to].peer, c->side[to].peer);
}

/* The kernel's buffer grows with the distance. A relay adds two more. */
static uint64_t kernel_bytes(const struct sim *s, const struct conn *c,
			     unsigned to)
{
	uint64_t tuned = rate_of(s, c, to) * 2 * c->base_ms;
	bool relayed = s->peers.v[c->side[1].peer].reach == REACH_RELAYED;

	return (relayed ? 3u : 1u) * SOCKET_BYTES + MIN(tuned, TUNED_BYTES);
}

static void flush(struct sim *s, uint32_t conn, unsigned to)
{
	struct pipe *p = lines_pipe(s, conn, to);
	uint64_t sent = MIN(p->queued,
			    p->carried + kernel_bytes(s, &s->net.v[conn], to));

	if (sent <= p->sent)
		return;
	p->moved += sent - p->sent;
	p->moved_ms = sim_now(s);
	p->sent = sent;
}

bool lines_have_room(struct sim *s, uint32_t conn, unsigned to, uint32_t bytes)
{
	uint64_t backlog = pipe_backlog(lines_pipe(s, conn, to));

	return backlog <= LINES_LOW ||
	       backlog + bytes <= s->config.gossip.outbox_max;
}

static void drop_backlog(struct sim *s, struct pipe *p)
{
	while (p->n > p->carried_n && p->v[p->n - 1].end > p->sent) {
		struct item it = p->v[--p->n].item;

		net_read(s, &it);
		net_done(s, &it);
	}
	p->queued = p->sent;
}

void lines_put(struct sim *s, const struct item *it, uint32_t bytes,
	       int64_t delay_ms)
{
	struct pipe *p = lines_pipe(s, it->conn, it->side);

	if (it->kind == ITEM_DOWN)
		drop_backlog(s, p);
	p->queued += bytes;
	p->v = sim_grow(p->v, &p->cap, p->n + 1, sizeof *p->v);
	p->v[p->n] = (struct parcel){ *it, p->queued };
	p->v[p->n++].item.at_ms = delay_ms;
	flush(s, it->conn, it->side);
	s->flow.touched |= link_bit(s->net.v[it->conn].side[!it->side].slot);
}

/* Tells the sender that its link has drained, or is stuck. */
static void tell_sender(struct sim *s, uint32_t conn, unsigned to)
{
	struct side *e = &s->net.v[conn].side[!to];
	const struct pipe *p = lines_pipe(s, conn, to);
	struct event ev = { .kind = EV_DRAINED, .link = e->slot };

	if (e->state != SIDE_LINKED || s->peers.v[e->peer].state != PEER_RUNS)
		return;
	if (e->watching && pipe_backlog(p) <= LINES_LOW) {
		e->watching = false;
	} else if (pipe_backlog(p) > 0 &&
		   sim_now(s) - p->moved_ms > s->config.gossip.slow_ms) {
		ev.kind = EV_DOWN;
		ev.down = DOWN_SLOW;
		s->traffic.slow++;
	} else {
		return;
	}
	peers_step(s, e->peer, &ev, &(struct cause){ conn, NOBODY, 0 });
}

/* --- the line --------------------------------------------------------- */

static bool wants_line(const struct pipe *p)
{
	return p->carried_n < p->n && p->landed - p->read < SOCKET_BYTES;
}

static void carry(struct sim *s, uint32_t conn, unsigned to)
{
	struct side *e = &s->net.v[conn].side[to];
	struct downlink *d = &s->lines.downlinks[e->peer];
	struct pipe *p = lines_pipe(s, conn, to);
	uint64_t bytes = p->sent - p->carried;

	/* A closed end resets the connection, which frees the line. */
	if (e->state != SIDE_CLOSED) {
		bytes = MIN(bytes, d->left / d->pipes);
		bytes = MIN(bytes, rate_of(s, &s->net.v[conn], to));
		d->left -= bytes;
	}
	d->pipes--;
	p->carried += bytes;
	while (p->carried_n < p->n && p->v[p->carried_n].end <= p->carried) {
		struct item *it = &p->v[p->carried_n++].item;

		it->at_ms = MAX(sim_now(s) + it->at_ms, e->newest_ms);
		e->newest_ms = it->at_ms;
	}
	flush(s, conn, to);
}

static void carry_all(struct sim *s)
{
	struct lines *l = &s->lines;

	for (uint32_t i = 0; i < s->peers.n; i++)
		l->downlinks[i] = (struct downlink){ slow_rate(s, i), 0 };
	for (uint32_t i = 0; i < l->n; i++) {
		l->v[i]->moved = 0;
		if (wants_line(l->v[i]))
			l->downlinks[s->net.v[i / 2].side[i % 2].peer].pipes++;
	}
	for (uint32_t i = 0; i < l->n; i++)
		if (wants_line(l->v[i]))
			carry(s, i / 2, i % 2);
}

/* --- the receiver ----------------------------------------------------- */

static void read_pipe(struct sim *s, uint32_t conn, unsigned to)
{
	struct pipe *p = lines_pipe(s, conn, to);
	uint32_t peer = s->net.v[conn].side[to].peer;

	while (p->landed_n < p->carried_n &&
	       p->v[p->landed_n].item.at_ms < sim_now(s))
		p->landed = p->v[p->landed_n++].end;
	if (s->peers.v[peer].state == PEER_PAUSED)
		return;
	if (s->net.v[conn].side[to].state != SIDE_LINKED)
		p->reader.waits = false;
	while (!flow_waits(s, &p->reader) && p->read_n < p->landed_n) {
		struct parcel next = p->v[p->read_n++];
		uint8_t slot = s->net.v[conn].side[to].slot;

		p->read = next.end;
		flow_begin(s);
		peers_arrive(s, &next.item);
		if (slot != LINK_NONE)
			flow_end(s, &p->reader, peer, slot);
	}
	if (p->read_n == p->n)
		p->n = p->read_n = p->landed_n = p->carried_n = 0;
}

void lines_tick(struct sim *s)
{
	carry_all(s);
	for (uint32_t i = 0; i < s->lines.n; i++) {
		const struct pipe *p = s->lines.v[i];

		if (p->n > 0 || s->net.v[i / 2].side[!(i % 2)].watching)
			tell_sender(s, i / 2, i % 2);
		if (p->n > 0 || p->reader.waits)
			read_pipe(s, i / 2, i % 2);
	}
}
