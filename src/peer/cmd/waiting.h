/* Tells the user of a command that it is waiting for a daemon. */
#ifndef PEER_CMD_WAITING_H
#define PEER_CMD_WAITING_H

#include "io/settings/options.h"

/* Prints on stderr that the command is waiting for a daemon, and how to start
 * one. Stays silent if stderr is no terminal and a daemon has run here before,
 * because that may just be restarting. A callback for value_client_on_wait;
 * `ctx` is the struct options. */
void waiting_print_notice(const void *ctx);
/* Appends a shell-quoted command line with this program, its configuration file
 * and its --set options. */
void waiting_add_command(struct buf *b, const struct options *o);

#endif
