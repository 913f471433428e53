/* Removes what the network still knows of excluded machines, so that no command
 * counts or awaits them. */
#ifndef DEPLOY_RETIRE_H
#define DEPLOY_RETIRE_H

#include "deploy/keys/inquiry.h"

/* Makes the network forget each machine that the notice bans, and deletes its
 * agent's values. Retries until the deadline, because a seed may first have to
 * verify the machine. Fails while this machine does not use the new network
 * key. */
bool retire_excluded(const struct inquiry *q, const struct key_notice *n,
		     int64_t deadline_ms);

#endif
