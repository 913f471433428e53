/* The socket through which every local user may read the values that match
 * [control] readable_keys (docs/local.md). One thread at a time. */
#ifndef GATEWAY_READERS_H
#define GATEWAY_READERS_H

#include "engine/gateway/value_clients.h"
#include "io/net/unix_socket.h"

#define READERS_PREFIX "read" /* of the socket's name: read-PORT.sock */

struct readers {
	struct unix_socket socket; /* fd is -1 at first, and without patterns */
	struct value_clients clients;
	char keys[TOPIC_FILTER_MAX]; /* constant while there are clients */
};

/* Opens or closes the socket as the configuration says, and logs a failure.
 * New patterns disconnect all readers; followers then connect again. */
void readers_configure(struct readers *r, struct member *me);
void readers_close(struct readers *r); /* idempotent */

#endif
