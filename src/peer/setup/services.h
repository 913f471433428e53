/* Starts, reloads and stops the daemons of a machine that is being set up. */
#ifndef PEER_SETUP_SERVICES_H
#define PEER_SETUP_SERVICES_H

#include "peer/setup/plan.h"

/* Sets p->system, which selects a setup with systemd services. Fails if that
 * needs a unit or user that is not installed. */
bool services_detect_systemd(struct plan *p);
/* Returns whether the seed's systemd unit is enabled. */
bool services_is_seed_enabled(const struct plan *p,
			      const struct config_seed *seed);
/* Stops and disables the units of the seeds that --update removes. */
bool services_stop_dropped(struct plan *p);
/* Enables and starts the systemd units, restarts or reloads those whose files
 * have changed, and then runs --doctor. */
bool services_start(struct plan *p);
/* Makes a running peer load the key file. Call this before writing new seeds,
 * because a peer rejects a reload that replaces all keys and all seeds at
 * once. */
void services_load_key(struct plan *p);
/* Prints the commands that start the daemons without systemd. With --update,
 * also reloads a running peer that has the current key. */
void services_print_commands(struct plan *p);
/* Runs `deploy setup` with the signers of an invitation, unless the machine has
 * its own or this is an update. */
bool services_set_up_agent(struct plan *p);

#endif
