/* Finds the hooks and queries whose commands cannot start. */
#ifndef HOOKS_CHECK_H
#define HOOKS_CHECK_H

#include "config/config.h"
#include "io/os/program.h"
#include "engine/member/member.h"

/* Appends "[SECTION] KEY cannot start: REASON" for each hook or query that
 * cannot start. Skips programs below the directory `skipped`, unless it is
 * NULL. */
void commands_check(const struct config *c, const struct launcher *l,
		    const char *skipped, struct buf *lines);
/* Like commands_check, for the commands that this process runs. Thread-safe. */
void commands_check_own(const struct member *me, struct buf *lines);
/* Logs a warning for each command of this process that cannot start. With
 * at_start they also go to stderr, like other warnings about the
 * configuration. */
void commands_warn(const struct member *me, bool at_start);

#endif
