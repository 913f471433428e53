/* Finds out which seeds run on this machine, and chooses the peer's address. */
#ifndef PEER_SETUP_HOSTS_H
#define PEER_SETUP_HOSTS_H

#include "peer/setup/plan.h"

/* Resolves the seeds, and finds those on this machine. If the seeds are new,
 * validates their addresses. For a new configuration, also chooses the peer's
 * name and address, and checks that the ports are free. */
bool hosts_resolve_and_check(struct plan *p);
/* Unless a local seed is already known, tests whether a seed's public address
 * reaches this machine through NAT, and updates p->local. */
void hosts_probe_nat_seeds(struct plan *p);

#endif
