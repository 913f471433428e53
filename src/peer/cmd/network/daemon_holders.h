/* Gives a command the local daemon's copy of the holders (R33). */
#ifndef PEER_DAEMON_HOLDERS_H
#define PEER_DAEMON_HOLDERS_H

#include "io/settings/options.h"
#include "io/transport/keys.h"

/* Opens the table of these keys, which may be NULL. Without a readable copy,
 * the next census brings one. */
void daemon_holders_open(const struct options *o, const struct keys *keys);

#endif
