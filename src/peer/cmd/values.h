/* --put, --get, --delete and --values. */
#ifndef PEER_CMD_VALUES_H
#define PEER_CMD_VALUES_H

#include "io/settings/options.h"

/* Returns the exit status. */
int command_values(struct options *o);

#endif
