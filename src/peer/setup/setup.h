/* --init and --join: configure this machine and start its services. */
#ifndef PEER_SETUP_SETUP_H
#define PEER_SETUP_SETUP_H

#include "io/settings/options.h"

/* Returns the exit status. */
int setup_run(const struct options *o);
/* Suggests other commands, after a peer without arguments has failed to start
 * on a machine whose daemon is a service, or is running. */
void setup_suggest(const struct options *o);

#endif
