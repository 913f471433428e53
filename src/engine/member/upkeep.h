/* The maintenance tasks of a running member that may block on the disk: writing
 * the state file, loading a changed key file, and reloading the configuration.
 * One thread runs them from its poll loop, holding no lock. */
#ifndef MEMBER_UPKEEP_H
#define MEMBER_UPKEEP_H

#include "io/settings/reload.h"
#include "engine/member/renewal.h"

#include <poll.h>

#define UPKEEP_FDS 2

struct upkeep {
	struct member *me;
	struct renewal renewal;
	struct reload reload;
	/* The last reload was rejected, because it would have switched to
	 * another network. */
	bool refused;
};

/* Initializes *u. Pass the same profile as to member_open. */
void upkeep_init(struct upkeep *u, struct member *me, const struct profile *o);
/* Fills in the file descriptors to poll, and returns the timeout for poll().
 * Call it only after member_start. */
int upkeep_prepare_poll(const struct upkeep *u, struct pollfd fds[UPKEEP_FDS]);
/* Does the tasks that are due; call it after each poll. */
void upkeep_run_due_tasks(struct upkeep *u);
/* Reads the configuration and the key file again, as on SIGHUP. Returns the new
 * configuration, for the caller to apply to its own components, or NULL if the
 * old one stays. */
const struct config *upkeep_reload(struct upkeep *u);
/* Frees the reloaded configurations. Call it after member_free. */
void upkeep_end(struct upkeep *u);

#endif
