/* Serves the local clients that use values (docs/protocol.md), with a thread
 * for each. */
#ifndef GATEWAY_VALUE_CLIENTS_H
#define GATEWAY_VALUE_CLIENTS_H

#include "io/os/pool.h"
#include "engine/member/member.h"

struct value_clients {
	struct pool *pool;
	const char *readable; /* see value_clients_start */
	/* Connections that stay open: those that follow, and the others. */
	atomic_size_t followers, kept;
};

/* Returns whether a client asks for the network of this configuration. One seed
 * in common is enough, so that the list can change host by host. */
static inline bool follow_is_for(const struct msg_follow *m,
				 const struct config *c)
{
	return !network_differs(m->network, c->peer.network) &&
	       config_seeds_meet(c, m->seeds.at, m->seeds.n);
}

/* Starts the pool. With `readable`, a filter that outlives it, its clients are
 * limited: they may only get, list and follow the values that pass. */
enum err MUST_CHECK value_clients_start(struct value_clients *all,
					const char *readable);
/* Disconnects the clients, and waits for their threads. Idempotent. */
void value_clients_end(struct value_clients *all);
/* Takes over a duplicate of the descriptor, sends the reply on it, and serves
 * it until the client leaves or the pool stops. If the pool is full or
 * resources are short, the client gets no reply. A limited client has yet to
 * send its Follow, so `reply` is NULL. */
void value_client_serve(struct member *me, struct value_clients *all, int fd,
			const struct message *reply);

#endif
