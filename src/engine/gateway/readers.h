/* The socket through which every local user may read the values that match
 * [control] readable_keys (docs/local.md). One thread at a time. */
#ifndef GATEWAY_READERS_H
#define GATEWAY_READERS_H

#include "engine/gateway/value_clients.h"
#include "io/net/unix_socket.h"

#define READERS_PREFIX "read" /* of the socket's name: read-PORT.sock */

struct readers {
	/* socket.fd is -1 at first, and while readable_keys is empty. */
	struct unix_socket socket;
	struct value_clients clients;
	/* A copy of readable_keys, which must not change while clients use
	 * it. */
	char keys[TOPIC_FILTER_MAX];
};

/* Opens or closes the socket as the configuration says, and logs a failure.
 * New patterns disconnect all readers; followers then connect again. */
void readers_configure(struct readers *r, struct member *me);
/* Closes the socket and disconnects its clients. Safe to call twice. */
void readers_close(struct readers *r);

#endif
