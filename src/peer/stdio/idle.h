/* The idle timeout of `--receive --wait`. Main thread. */
#ifndef PEER_STDIO_IDLE_H
#define PEER_STDIO_IDLE_H

#include "peer/peer.h"

/* Returns the milliseconds until the timeout, or -1 for none, as for poll. */
int idle_wait(const struct peer *p);
/* Ends the peer after the timeout: with EXIT_UNREACHABLE if it has had no
 * message and has no neighbor, with EXIT_FAILED if --count is not reached. */
void idle_look(struct peer *p);

#endif
