/* The chores of a running member that may wait for the disk: writing the state
 * file, following a changed key file, and changing the configuration. One
 * thread does them from its poll loop, holding no lock. */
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
	bool refused; /* the last reload described another network */
};

/* The profile is that of member_open. */
void upkeep_init(struct upkeep *u, struct member *me, const struct profile *o);
/* After member_start: fills in what to poll, and returns poll's timeout. */
int upkeep_watch(const struct upkeep *u, struct pollfd fds[UPKEEP_FDS]);
/* Does the tasks that are due; call it after each poll. */
void upkeep_go_on(struct upkeep *u);
/* SIGHUP: reads the configuration and the key file again. Returns the new
 * configuration for the caller's own parts, or NULL if the old one stays. */
const struct config *upkeep_reload(struct upkeep *u);
/* After member_free: frees the configurations. */
void upkeep_end(struct upkeep *u);

#endif
