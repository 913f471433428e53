/* The messages that --send takes from its arguments or a file instead of stdin.
 * Main thread, before the peer exists. */
#ifndef PEER_STDIO_ARGUMENTS_H
#define PEER_STDIO_ARGUMENTS_H

#include "base/buf.h"
#include "io/settings/options.h"

#include <stddef.h>

struct given {
	char *const *arguments;
	size_t count;    /* of messages; 0: stdin has them */
	struct buf file; /* kept until the process ends */
	bool is_file; /* the only message is `file`, else they are arguments */
};

/* Reads and checks all messages, so that none is published if one is invalid.
 * Prints errors on stderr, and returns an exit status. */
int given_read(struct given *g, const struct options *o);

#endif
