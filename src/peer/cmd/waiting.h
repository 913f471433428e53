/* Tells the user of a command that it is waiting for a daemon. */
#ifndef PEER_CMD_WAITING_H
#define PEER_CMD_WAITING_H

#include "io/settings/options.h"

/* Says on stderr what the command waits for, and how to start a daemon. A
 * script is not told if a daemon has run here, because it may be restarting.
 * ctx is the command's struct options; see value_client_on_wait. */
void waiting_announce(const void *ctx);
/* Appends the program with the caller's file and --set options, for a shell. */
void waiting_add_command(struct buf *b, const struct options *o);

#endif
