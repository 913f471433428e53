/* Fetches the list of known machines from the local daemon, for commands. Main
 * thread only. */
#ifndef PEER_CMD_MACHINES_H
#define PEER_CMD_MACHINES_H

#include "io/settings/options.h"

/* Appends the records of the known machines, and returns an exit status. For
 * --all and --forget, waits for a daemon that has all of them, or prints why
 * there is none. Otherwise it does not wait, and missing records are no
 * error. */
int machines_fetch(const struct options *o, struct buf *records);

#endif
