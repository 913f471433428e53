/* Checks that a release leaves the machine within reach of the next one. Each
 * test starts the agent's program anew, as the courier's user, so it covers the
 * program, the configuration and the daemon as they are now. */
#ifndef DEPLOY_LIFELINE_H
#define DEPLOY_LIFELINE_H

#include "deploy/pure/target.h"

struct lifeline {
	const char *program, *config, *user; /* the user may be NULL */
	const char *folder; /* where the agent was started */
	char before[ERROR_MAX];
	int64_t patience_ms;
};

/* Notes what works before a release. If that was `interrupted`, perhaps by a
 * reboot, the network gets time to return. */
void lifeline_measure(struct lifeline *l, const struct target *t,
		      bool interrupted);
/* Waits until the same works again, or fails. A `reload` that has begun a
 * reboot passes, because nothing can be tested then. */
bool lifeline_holds(const struct lifeline *l, const struct target *t);

#endif
