/* Edges (R35): with --edges, a share of the relayed places has them.
 *
 * The simulator has no handshake, so this file gives each connection the bond
 * that a handshake would prove. The edge at place N has the name "edgeN". Its
 * frames pass the product's table, which must refuse none of them.
 */
#ifndef SIM_EDGES_H
#define SIM_EDGES_H

#include "core/node.h"

struct sim;
struct peer;

struct edge_name {
	char s[16];
};

struct edge_name edges_name(uint32_t place);
/* Returns whether a peer that starts at that place now is an edge. */
bool edges_at(const struct sim *s, uint32_t place);
struct addr edges_address(uint32_t place);
/* Returns the newest peer that has an edge's address, or NOBODY. */
uint32_t edges_peer_at(const struct sim *s, const struct addr *a);
/* Returns the bond of a connection, as the end at `side` sees it. */
struct edge_bond edges_bond(const struct sim *s, uint32_t conn, unsigned side);
/* Applies the table to a frame that has arrived at that end of a link. */
void edges_filter(struct sim *s, uint32_t conn, unsigned side,
		  struct message *m);
/* Checks a peer's links after they have changed. */
void edges_check_links(struct sim *s, uint32_t peer);
/* Checks that an edge's outbox holds little, on a line with a rate. */
void edges_check_outbox(struct sim *s, uint32_t peer, uint8_t slot);
/* Returns whether the edges would lack a direct full member without it. */
bool edges_need(const struct sim *s, uint32_t peer);

#endif
