/* Before a member becomes a client, the daemon must hold its messages: the
 * member may have acknowledged them, and have the only copy. */
#ifndef CLIENT_HANDOVER_H
#define CLIENT_HANDOVER_H

#include "engine/client/attach.h"
#include "engine/member/member.h"

/* Links the member to the daemon, and waits up to 1.3 s without
 * progress. Returns whether the daemon has all that the member held at the
 * call. */
bool handover(struct member *me, struct attach *daemon);

#endif
