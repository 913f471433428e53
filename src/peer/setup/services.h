/* The daemons of a machine that is being set up. */
#ifndef PEER_SETUP_SERVICES_H
#define PEER_SETUP_SERVICES_H

#include "peer/setup/plan.h"

/* Chooses between systemd and the user's own files. */
bool services_find(struct plan *p);
/* Enables and starts the units, then runs --doctor. */
bool services_start(struct plan *p);
/* The equivalent without systemd, for the user to run. */
void services_print_commands(const struct plan *p);

#endif
