#include "sim/edges.h"

#include "core/node_parts.h"
#include "sim/sim.h"
#include "wire/edge_gate.h"

#include <stdio.h>
#include <string.h>

/* What trail.c and answer.c may queue together, with a batch to spare. */
#define OUTBOX_BYTES (1280 << 10)
#define TRAILING_STORE_BYTES (4 << 20) /* a smaller store lets none trail */

struct edge_name edges_name(uint32_t place)
{
	struct edge_name name;

	(void)snprintf(name.s, sizeof name.s, "edge%u", place);
	return name;
}

bool edges_at(const struct sim *s, uint32_t place)
{
	const struct options *o = &s->options;
	bool converted = s->replicas.converted != nullptr &&
			 s->replicas.converted[place];

	return o->edges > 0 && place >= o->servers &&
	       peers_in_share(o->edges, place - o->servers) != converted;
}

struct addr edges_address(uint32_t place)
{
	struct edge_name name = edges_name(place);
	struct edge_id id = edge_id_of(name.s, strlen(name.s));

	return edge_address(&id);
}

uint32_t edges_peer_at(const struct sim *s, const struct addr *a)
{
	for (uint32_t peer = s->peers.n; peer-- > 0;)
		if (addr_equal(&s->peers.v[peer].edge, a))
			return peer;
	return NOBODY;
}

struct edge_bond edges_bond(const struct sim *s, uint32_t conn, unsigned side)
{
	const struct side *ends = s->net.v[conn].side;
	const struct peer *near = &s->peers.v[ends[side].peer];
	const struct peer *far = &s->peers.v[ends[!side].peer];

	if (peer_is_edge(near))
		return (struct edge_bond){ EDGE_SELF,
					   edge_id_of_address(&near->edge) };
	if (peer_is_edge(far))
		return (struct edge_bond){ EDGE_OTHER,
					   edge_id_of_address(&far->edge) };
	return (struct edge_bond){};
}

void edges_filter(struct sim *s, uint32_t conn, unsigned side,
		  struct message *m)
{
	struct edge_bond bond = edges_bond(s, conn, side);
	const char *why = edge_gate_frame(&bond, EDGE_ON_LINK, m);

	if (why != nullptr)
		check_failed(s, "R35", "peer %u refuses a %s of peer %u: %s",
			     s->net.v[conn].side[side].peer,
			     message_name(m->type),
			     s->net.v[conn].side[!side].peer, why);
}

void edges_check_links(struct sim *s, uint32_t peer)
{
	const struct peer *p = &s->peers.v[peer];
	const struct neighbors *n = &p->node->n;

	if (memcmp(&n->edges, &p->edges, sizeof p->edges) != 0)
		check_failed(s, "effects", "peer %u has other edges", peer);
	if (peer_is_edge(p) && links_count(n) + n->stats.edges > 1)
		check_failed(s, "R35", "edge %u has several links", peer);
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		if (n->links[i].up && addr_is_edge(&n->links[i].info.id.addr))
			check_failed(s, "R35",
				     "peer %u has an edge as its neighbor",
				     peer);
}

void edges_check_outbox(struct sim *s, uint32_t peer, uint8_t slot)
{
	uint64_t bytes;

	if (!s->lines.on || !is_edge_slot(slot) ||
	    s->peers.v[peer].node->g.store.bytes_max < TRAILING_STORE_BYTES)
		return;
	bytes = pipe_backlog(lines_out(s, peer, slot));
	if (bytes > OUTBOX_BYTES)
		check_failed(s, "R35", "peer %u queues %llu bytes for edge %u",
			     peer, (unsigned long long)bytes,
			     peers_neighbor(s, peer, slot));
}

bool edges_need(const struct sim *s, uint32_t peer)
{
	uint32_t edges = 0, places = 0;

	for (uint32_t i = 0; s->options.edges > 0 && i < s->peers.alive_n;
	     i++) {
		const struct peer *p = &s->peers.v[s->peers.alive[i]];

		edges += peer_is_edge(p);
		if (s->peers.alive[i] != peer && p->reach == REACH_DIRECT &&
		    !p->leaving && !peers_is_program(s, p->place))
			places += EDGE_SLOTS;
	}
	return edges > places;
}
