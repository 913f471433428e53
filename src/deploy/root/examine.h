/* The examination of a machine's targets for `check`, in a process of its own.
 */
#ifndef DEPLOY_EXAMINE_H
#define DEPLOY_EXAMINE_H

#include "deploy/pure/question.h"

/* An examination with problems begins no further target after this time. */
#define EXAMINE_LONG_MS 14000

struct examiner {
	int socket;
	int stop_fd; /* a signalfd for SIGTERM */
	const char *config, *state;
	uint64_t output_max;
	bool has_targets; /* it sets this, as the status of its answers */
};

/* Sends answers to the socket: a provisional one before each `health`, and then
 * the final one. It ends `health` and exits with 1 when the other end closes,
 * and when an installation advances, because that could falsify a finding. */
void examine_targets(struct examiner *x);

#endif
