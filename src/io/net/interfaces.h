/* The addresses of this machine. Binding does not tell, because any address can
 * be bound under ip_nonlocal_bind. Any thread. */
#ifndef IO_NET_INTERFACES_H
#define IO_NET_INTERFACES_H

#include "base/addr.h"

/* Returns whether the host of that address is this machine. */
bool interfaces_have(const struct addr *a);
/* Sets the host of an IPv4 address to the first at which other machines may
 * reach this one, if any. Bridges for guests do not count, and a hypervisor's
 * NAT only if there is no other. */
void interfaces_outward(struct addr *a);

#endif
