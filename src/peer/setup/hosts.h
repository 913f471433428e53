/* The place of this machine among the seed hosts. */
#ifndef PEER_SETUP_HOSTS_H
#define PEER_SETUP_HOSTS_H

#include "peer/setup/plan.h"

/* Resolves the seeds and finds the local ones. For new seeds it checks them.
 * For a new configuration it also chooses the peer's name and addresses, and
 * checks that the ports are free. */
bool hosts_plan(struct plan *p);
/* Looks for a seed whose address leads here, unless one is already local. */
void hosts_probe(struct plan *p);

#endif
