/* Serves the local clients that use values (docs/protocol.md), with a thread
 * for each. */
#ifndef GATEWAY_VALUE_CLIENTS_H
#define GATEWAY_VALUE_CLIENTS_H

#include "io/os/pool.h"
#include "member/member.h"

struct value_clients {
	struct pool *pool;
	/* Connections that stay open: those that follow, and the others. */
	atomic_size_t followers, kept;
};

/* Starts the pool. */
enum err MUST_CHECK value_clients_start(struct value_clients *all);
/* Takes over a duplicate of the descriptor, sends the reply on it, and serves
 * it until the client leaves or the pool stops. If the pool is full or
 * resources are short, the client gets no reply. */
void value_client_serve(struct member *me, struct value_clients *all, int fd,
			const struct message *reply);

#endif
