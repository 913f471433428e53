/* Implements --map, which prints the links of the network for Graphviz or as
 * JSON. */
#ifndef PEER_CMD_MAP_H
#define PEER_CMD_MAP_H

#include "io/settings/options.h"
#include "io/transport/keys.h"

/* Adds the output to *b, and returns the exit status. */
int map_command(const struct options *o, struct keys *keys, struct buf *b);

#endif
