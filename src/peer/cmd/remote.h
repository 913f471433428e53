/* Runs commands through the local daemon, for users who cannot read the key.
 * peer/delegation.h has the format. Main thread; all return an exit status. */
#ifndef PEER_CMD_REMOTE_H
#define PEER_CMD_REMOTE_H

#include "peer/stdio/arguments.h"
#include "engine/query/request.h"

/* --members, --list, --map, --trace and --doctor. Returns -1 if this process
 * must do the work itself. */
int remote_inspect(const struct options *o, const struct given *given);
/* --forget, which the daemon does for all users. */
int remote_forget(const struct options *o);
/* --query, --confirm and --applied, as wait_serve. *lines must be empty. */
int remote_ask(const struct options *o, const struct request *q,
	       struct buf *lines, struct buf *summary);

#define REMOTE_TOO_OLD "the local daemon is too old for this request"

#endif
