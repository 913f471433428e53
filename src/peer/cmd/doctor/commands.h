/* Predicts whether the daemon can start its hooks and query commands, for
 * --check and --doctor. The checking process may have another user, PATH and
 * working directory than the daemon. */
#ifndef PEER_COMMANDS_H
#define PEER_COMMANDS_H

#include "config/config.h"

/* Appends a line for each problem that commands_check (hooks/check.h) finds in
 * the configured commands. With `absolute_only`, skips whatever depends on PATH
 * or the working directory. */
void commands_predict(const struct config *c, const char *config_path,
		      bool absolute_only, struct buf *lines);

#endif
