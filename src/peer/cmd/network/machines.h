/* The known machines for commands, from the local daemon. Main thread. */
#ifndef PEER_CMD_MACHINES_H
#define PEER_CMD_MACHINES_H

#include "io/settings/options.h"

/* Fetches their records, and returns an exit status. For --all and --forget it
 * waits for a daemon that has all of them, or prints why there is none.
 * Otherwise it does not wait, and missing records are no error. */
int machines_fetch(const struct options *o, struct buf *records);

#endif
