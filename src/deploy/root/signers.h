/* Validates a signers file, to catch lines whose key could never sign a
 * release. */
#ifndef DEPLOY_SIGNERS_H
#define DEPLOY_SIGNERS_H

#include "deploy/pure/text.h"

/* Validates the lines of a signers file, and appends them to `list`. With
 * `bare`, a key without a pattern is accepted, and may sign anything. */
bool signers_read(const char *path, bool bare, struct buf *list);
/* Validates the machine's signers file, if it lies at or below the path that a
 * release has just `replaced`. */
bool signers_check(const char *config, const char *replaced);

#endif
