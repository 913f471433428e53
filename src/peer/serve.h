/* The tasks that run a peer: the daemon, send, receive and trace. */
#ifndef PEER_SERVE_H
#define PEER_SERVE_H

#include "io/settings/options.h"

/* Reads the messages of the arguments or of --file. Returns an exit status. */
int serve_read_input(const struct options *o);
/* Starts the peer, waits, and stops it. Returns the exit status. */
int serve(struct options *o);
/* Returns the status of a start that has failed. */
int give_up(const struct options *o, int status);

#endif
