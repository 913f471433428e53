/* `--receive --wait`: leaves after so long without a message. Main thread. */
#ifndef PEER_STDIO_IDLE_H
#define PEER_STDIO_IDLE_H

#include "peer/peer.h"

/* Milliseconds until that may be so, -1: never; as poll takes it. */
int idle_wait(const struct peer *p);
/* Ends the peer if it is so: with EXIT_UNREACHABLE when no message came and
 * nobody is there, with EXIT_FAILED when --count wanted more. */
void idle_look(struct peer *p);

#endif
