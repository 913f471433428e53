/* Ends `receive --wait` once no message has come for that long, and no history
 * is arriving. Only the main thread calls these functions. */
#ifndef PEER_STDIO_IDLE_H
#define PEER_STDIO_IDLE_H

#include "peer/peer.h"

enum idle_verdict {
	IDLE_DONE,
	/* Keep waiting: older messages are still arriving, and one may
	 * match. */
	IDLE_EXTEND,
	/* Fetching older messages has stalled, or all neighbors were lost. */
	IDLE_CUT_OFF,
	IDLE_ALONE, /* The peer has received no message, and has no neighbor. */
	IDLE_TOO_FEW /* Fewer messages have arrived than --count asks for. */
};

/* Decides what to do when the idle timeout has expired. Has no side effects. */
enum idle_verdict idle_decide_timeout(bool linked, bool heard, bool fetching,
				      bool stalled, bool counts);
/* Returns the milliseconds until the timeout, or -1 for none, as for poll. */
int idle_wait(const struct peer *p);
/* If the idle timeout has expired, extends it or ends the peer with the
 * appropriate exit status. */
void idle_look(struct peer *p);

#endif
