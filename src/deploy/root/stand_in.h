/* A release that replaces the agent and reboots must still be judged by the
 * agent that began it: the new one may be broken, or too old. A copy of the
 * running program therefore gets a unit that starts first, and holds the
 * state's lock until it is done. This concerns only the system's agent under
 * systemd. */
#ifndef DEPLOY_STAND_IN_H
#define DEPLOY_STAND_IN_H

#include "deploy/root/lifeline.h"

/* Creates the copy in the state and its unit, if the program has been replaced.
 * After a failure, the installed agent is on its own. */
void stand_in_create(const struct lifeline *l, const char *state);
void stand_in_remove(const struct lifeline *l, const char *state);
/* Returns whether this is the copy, and then sets l->program to the installed
 * one. */
bool stand_in_is_running(struct lifeline *l, const char *state);

#endif
