/* Takes the privileges from a forked process. */
#ifndef DEPLOY_CHILD_H
#define DEPLOY_CHILD_H

#include "deploy/pure/text.h"

/* Returns the user of the package for the system's configuration, or NULL. */
const char *child_default_user(const char *config);
/* Becomes this user, unless it is NULL, and forbids gaining privileges. */
bool child_become(const char *user);
/* Leaves the process only the output streams, the channel as stdin, and `other`
 * unless that is -1. Its own session keeps it from typing on root's terminal.
 */
bool child_isolate(int channel, int other);

#endif
