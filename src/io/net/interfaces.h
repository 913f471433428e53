/* Lists the addresses of this machine's network interfaces. A trial bind is no
 * substitute, because under ip_nonlocal_bind any address can be bound.
 * Thread-safe. */
#ifndef IO_NET_INTERFACES_H
#define IO_NET_INTERFACES_H

#include "base/addr.h"

/* Returns whether the IP address of `a` belongs to this machine. Loopback and
 * wildcard addresses do. */
bool interfaces_have(const struct addr *a);
/* Sets a->ip to the first local IPv4 address that other machines may be able to
 * reach, if there is one. Skips bridges to containers and virtual machines, and
 * uses a hypervisor's NAT address only as a last resort. */
void interfaces_outward(struct addr *a);

#endif
