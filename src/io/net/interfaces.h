/* The addresses of this machine. Binding does not tell, because any address can
 * be bound under ip_nonlocal_bind. Any thread. */
#ifndef IO_NET_INTERFACES_H
#define IO_NET_INTERFACES_H

#include "base/addr.h"

#define INTERFACES_MAX 16

/* Returns whether the host of that address is this machine. */
bool interfaces_have(const struct addr *a);
/* Finds the IPv4 addresses at which other machines may reach this one, one for
 * each interface, and returns how many. Those of bridges for guests and of a
 * hypervisor's NAT count only if there is no other. */
size_t interfaces_outward(struct addr out[INTERFACES_MAX]);

#endif
