/* The daemons of a machine that is being set up. */
#ifndef PEER_SETUP_SERVICES_H
#define PEER_SETUP_SERVICES_H

#include "peer/setup/plan.h"

/* Chooses between systemd and the user's own files. */
bool services_find(struct plan *p);
/* Returns whether the unit of that seed is enabled. */
bool services_has(const struct plan *p, const struct config_seed *seed);
/* Stops and disables the units of the seeds that --update removes. */
bool services_stop_dropped(struct plan *p);
/* Enables and starts the units, or has them use the current files, then runs
 * --doctor. */
bool services_start(struct plan *p);
/* Has a running peer load the key file. This must precede new seeds, because a
 * peer rejects a reload that replaces all keys and all seeds. */
void services_load_key(struct plan *p);
/* Prints the commands that start the daemons without systemd. After
 * services_load_key, it reloads the peer again. */
void services_print_commands(struct plan *p);

#endif
