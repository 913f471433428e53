/* Serves the programs of this machine, which publish and receive through this
 * member instead of joining the network themselves (docs/local.md). One thread
 * serves all clients and never waits for one of them. While it sleeps, a link's
 * thread may pass on what it has just received. */
#ifndef GATEWAY_LOCAL_H
#define GATEWAY_LOCAL_H

#include "member/member.h"

#define LOCAL_PREFIX "local" /* of the socket's name: local-PORT.sock */
#define LOCAL_CLIENTS_MAX 512

struct local;

/* Listens in [control] directory, for the users that [control] clients admits.
 * NULL: it is turned off, or impossible, which the log explains. The member
 * runs. */
struct local *local_listen(struct member *me);
/* Serves one client in this process instead, which gets *fd. NULL with errno.
 */
struct local *local_pair(struct member *me, int *fd);
/* Applies [control] readable_keys after a reload. NULL is fine. */
void local_reload(struct local *l);
/* Takes no more messages, gives the clients what is due to them until the
 * deadline, and disconnects them. Before the member leaves. NULL is fine. */
void local_end(struct local *l, int64_t deadline_ms);
/* After that; may wait for a slow neighbor unless the member has left. */
void local_free(struct local *l);

#endif
