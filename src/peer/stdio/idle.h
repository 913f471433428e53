/* The idle timeout of `--receive --wait`. Main thread. */
#ifndef PEER_STDIO_IDLE_H
#define PEER_STDIO_IDLE_H

#include "peer/peer.h"

enum idle_verdict {
	IDLE_DONE,
	IDLE_EXTEND,  /* history is arriving, and may hold a matching message */
	IDLE_CUT_OFF, /* it has stalled, or the neighbors were lost */
	IDLE_ALONE,   /* it has had no message, and has no neighbor */
	IDLE_TOO_FEW  /* for --count */
};

/* Decides what the timeout means. Pure. */
enum idle_verdict idle_judge(bool linked, bool heard, bool fetching,
			     bool stalled, bool counts);
/* Returns the milliseconds until the timeout, or -1 for none, as for poll. */
int idle_wait(const struct peer *p);
/* Acts on the verdict once the timeout has passed. */
void idle_look(struct peer *p);

#endif
