/* Before a member becomes a client, the daemon must hold its messages: the
 * member may have acknowledged them, and have the only copy. */
#ifndef CLIENT_HANDOVER_H
#define CLIENT_HANDOVER_H

#include "engine/client/attach.h"
#include "engine/member/member.h"

/* Waits until the daemon has every message that the member holds now, and
 * connects the two if needed. Returns false after at most 1.3 s without
 * progress. */
bool handover(struct member *me, struct attach *daemon);

#endif
