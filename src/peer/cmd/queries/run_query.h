/* --query: runs a program on the members, all at once or in groups. */
#ifndef PEER_CMD_RUN_QUERY_H
#define PEER_CMD_RUN_QUERY_H

#include "io/settings/options.h"

/* Runs the `query` command, and returns its exit status. */
int command_query(struct options *o);

#endif
