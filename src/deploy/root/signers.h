/* Validates a list of signers, so that each line lets its key sign. */
#ifndef DEPLOY_SIGNERS_H
#define DEPLOY_SIGNERS_H

#include "deploy/pure/text.h"

/* Appends the keys of a file. With `bare`, a key alone may sign anything. */
bool signers_read(const char *path, bool bare, struct buf *list);
/* Checks the list beside the configuration, if it is at or below `replaced`. */
bool signers_check(const char *config, const char *replaced);

#endif
