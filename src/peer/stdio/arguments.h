/* Reads the messages that --send takes from its arguments or a file instead of
 * stdin. The main thread does this before the peer starts. */
#ifndef PEER_STDIO_ARGUMENTS_H
#define PEER_STDIO_ARGUMENTS_H

#include "base/buf.h"
#include "io/settings/options.h"

#include <stddef.h>

struct given {
	char *const *arguments;
	/* The number of messages, or 0 if they come from stdin. */
	size_t count;
	struct buf file; /* The content of --file. It is never freed. */
	/* `file` is the only message. Otherwise the messages are in
	 * `arguments`. */
	bool is_file;
};

/* Reads and checks all messages, so that none is published if one is invalid.
 * Prints errors on stderr, and returns an exit status. */
int given_read(struct given *g, const struct options *o);

#endif
