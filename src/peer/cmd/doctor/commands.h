/* The check of hooks and queries for --check and --doctor. These may differ
 * from the daemon in their user, PATH and working directory. */
#ifndef PEER_COMMANDS_H
#define PEER_COMMANDS_H

#include "config/config.h"

/* Appends the lines of commands_check (hooks/check.h). With `absolute_only`,
 * nothing that depends on PATH or the working directory is checked. */
void commands_predict(const struct config *c, const char *config_path,
		      bool absolute_only, struct buf *lines);

#endif
