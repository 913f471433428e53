/* Removes what the network still knows of excluded machines, so that no command
 * counts or awaits them. */
#ifndef DEPLOY_RETIRE_H
#define DEPLOY_RETIRE_H

#include "deploy/keys/inquiry.h"

/* Forgets each name that the notice bans, and deletes its agent's values. Seeds
 * that must first verify a machine get until the deadline.
 * It fails while this machine lacks the notice's key. */
bool retire_excluded(const struct inquiry *q, const struct key_notice *n,
		     int64_t deadline_ms);

#endif
