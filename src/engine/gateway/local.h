/* The gateway serves the programs of this machine, which use the network
 * through this member instead of joining it themselves (docs/local.md).
 *
 * A client connects to a Unix socket and sends Follow. Once accepted, it is a
 * "guest". local_in.c publishes its messages, after telling it their sequence
 * numbers. acks.c decides when they are safe, and local_out.c sends the
 * receipts and the stream of received messages. If the daemon dies, the client
 * asks the next daemon what became of its unconfirmed numbers.
 *
 * One thread (local.c) serves all guests, and never blocks on a client. While
 * it sleeps, a link's thread may forward new messages in its place. A client of
 * values or files gets its own thread instead (value_clients.c). Single calls,
 * such as queries and posts, run in their caller's thread (rpc.c). */
#ifndef GATEWAY_LOCAL_H
#define GATEWAY_LOCAL_H

#include "engine/member/member.h"

#define LOCAL_PREFIX "local" /* the socket is named local-PORT.sock */
#define LOCAL_CLIENTS_MAX 512

struct local;

/* Listens in [control] directory, for the users that [control] clients admits.
 * The member must be running. Returns NULL if clients are turned off, or after
 * a logged failure. */
struct local *local_listen(struct member *me);
/* Serves a single client inside this process, over a socket pair whose client
 * end is stored in *fd. Returns NULL with errno on failure. */
struct local *local_pair(struct member *me, int *fd);
/* Applies [control] readable_keys after a reload. `l` may be NULL. */
void local_reload(struct local *l);
/* Stops accepting messages, sends the clients their pending data until the
 * deadline, and disconnects them. Call before the member leaves. Accepts
 * NULL. */
void local_end(struct local *l, int64_t deadline_ms);
/* Frees `l` after local_end. This may block on a slow neighbor until the member
 * has left the network. */
void local_free(struct local *l);

#endif
