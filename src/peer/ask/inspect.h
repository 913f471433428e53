/* --members, --list, --map, --trace and --doctor through the local daemon, for
 * users who cannot read the key. The command has these lines; the answer is a
 * line for stderr, which may be empty, followed by the output:
 *
 *     relay inspect / VERB / json or text / TOPIC / ARGUMENT
 *
 * ARGUMENT is a message ID for "trace", and hexadecimal data for "publish". */
#ifndef PEER_ASK_INSPECT_H
#define PEER_ASK_INSPECT_H

#include "peer/peer.h"
#include "peer/stdio/arguments.h"

#define INSPECT_PREFIX "inspect\n"

/* Returns the exit status, or -1 if this process must do the work itself. */
int inspect_ask(const struct options *o, const struct given *given);
/* Serves the text after INSPECT_PREFIX, and modifies it. Control threads. */
int inspect_serve(struct peer *p, char *text, struct buf *lines,
		  struct buf *notice);

#endif
