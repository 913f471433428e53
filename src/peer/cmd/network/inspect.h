/* Runs --list, --map or --members in this process. It loads the network key and
 * asks the seeds and peers directly, without joining the network. The output is
 * collected and printed at the end, except with --follow. Users who cannot read
 * the key go through peer/cmd/remote.h instead. */
#ifndef PEER_CMD_INSPECT_H
#define PEER_CMD_INSPECT_H

#include "io/settings/options.h"

/* Runs the command, prints its output, and returns the exit status. Main thread
 * only. */
int inspect_print(const struct options *o);

#endif
