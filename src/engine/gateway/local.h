/* Serves the programs of this machine, which publish and receive through this
 * member instead of joining the network themselves (docs/local.md). One thread
 * serves all clients and never waits for one of them. While it sleeps, a link's
 * thread may pass on what it has just received. */
#ifndef GATEWAY_LOCAL_H
#define GATEWAY_LOCAL_H

#include "engine/member/member.h"

#define LOCAL_PREFIX "local" /* of the socket's name: local-PORT.sock */
#define LOCAL_CLIENTS_MAX 512

struct local;

/* Listens in [control] directory, for the users that [control] clients admits.
 * The member must be running. Returns NULL if clients are turned off, or after
 * a logged failure. */
struct local *local_listen(struct member *me);
/* Serves a single client in this process instead, over a socket pair whose
 * other end is *fd. Returns NULL with errno on failure. */
struct local *local_pair(struct member *me, int *fd);
/* Applies [control] readable_keys after a reload. NULL is fine. */
void local_reload(struct local *l);
/* Stops accepting messages, sends the clients their pending data until the
 * deadline, and disconnects them. Call before the member leaves. Accepts
 * NULL. */
void local_end(struct local *l, int64_t deadline_ms);
/* Call after local_end. May wait for a slow neighbor until the member
 * leaves. */
void local_free(struct local *l);

#endif
