/* The examination of a machine's targets for `check`, in a process of its own.
 */
#ifndef DEPLOY_EXAMINE_H
#define DEPLOY_EXAMINE_H

#include "deploy/pure/question.h"

/* Sends answers to the socket: a provisional one before each `health`, and then
 * the final one. The process is killed when an installation advances, because
 * that could falsify a finding. */
void examine_targets(int socket, const char *config, const char *state,
		     uint64_t output_max);

#endif
