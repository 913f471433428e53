/* Runs --list, --map or --members with the key, and prints the result. */
#ifndef PEER_CMD_INSPECT_H
#define PEER_CMD_INSPECT_H

#include "io/settings/options.h"

/* Returns the exit status. Main thread; it needs no peer. */
int inspect_print(const struct options *o);

#endif
