/* The tasks that run a peer: the daemon, send, receive and trace. */
#ifndef PEER_SERVE_H
#define PEER_SERVE_H

#include "io/settings/options.h"

/* Reads the messages to send from the arguments or from --file. Returns an exit
 * status. */
int serve_read_input(const struct options *o);
/* Starts the peer, runs it until it has to end, and stops it. Returns the exit
 * status. */
int serve(struct options *o);
/* Returns `status`. If that means a failed start, it may first suggest other
 * commands (setup_suggest). */
int give_up(const struct options *o, int status);

#endif
