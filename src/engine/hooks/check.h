/* Finds the hooks and queries whose commands cannot start. */
#ifndef HOOKS_CHECK_H
#define HOOKS_CHECK_H

#include "config/config.h"
#include "io/os/program.h"
#include "engine/member/member.h"

/* Appends a line "[SECTION] KEY cannot start: REASON" for each of them. Skips
 * the programs below the directory `skipped`, which may be NULL. */
void commands_check(const struct config *c, const struct launcher *l,
		    const char *skipped, struct buf *lines);
/* The same for the commands that this process runs. Any thread. */
void commands_check_own(const struct member *me, struct buf *lines);
/* Logs those lines as warnings. At the start they also go to stderr, like other
 * warnings about the configuration. */
void commands_warn(const struct member *me, bool at_start);

#endif
