/* Drops the privileges and inherited file descriptors of a forked process. */
#ifndef DEPLOY_CHILD_H
#define DEPLOY_CHILD_H

#include "deploy/pure/text.h"

/* Returns the package's unprivileged user if it exists, and root is running
 * with the system's configuration file. Otherwise returns NULL. */
const char *child_default_user(const char *config);
/* Becomes this user, unless it is NULL, and forbids gaining privileges. */
bool child_switch_user(const char *user);
/* Makes `channel` the process's stdin, and closes the inherited file
 * descriptors except stdout, stderr and `other` (-1 for none). It starts a new
 * session, so that the process cannot inject input into root's terminal. */
bool child_isolate(int channel, int other);

#endif
