/* --init and --join: configure this machine and start its services. */
#ifndef PEER_SETUP_SETUP_H
#define PEER_SETUP_SETUP_H

#include "io/settings/options.h"

/* Returns the exit status. */
int setup_run(const struct options *o);

#endif
