/* What --send publishes instead of the lines of stdin: the arguments, or a
 * file. Main thread, before the peer exists. */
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

/* Nothing is published unless all of it can be: what cannot is said on stderr.
 * Returns EXIT_DONE, or how to exit. */
int given_read(struct given *g, const struct options *o);

#endif
