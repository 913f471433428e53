/* The addresses of this machine. Binding does not tell, because any address can
 * be bound under ip_nonlocal_bind. Any thread. */
#ifndef IO_NET_INTERFACES_H
#define IO_NET_INTERFACES_H

#include "base/addr.h"

#define INTERFACES_MAX 16

/* Returns whether the host of that address is this machine. */
bool interfaces_have(const struct addr *a);
/* Finds the IPv4 addresses at which other machines may reach this one, one for
 * each interface, and returns how many. Bridges for guests do not count, and a
 * hypervisor's NAT only if there is no other. */
size_t interfaces_outward(struct addr out[INTERFACES_MAX]);
/* Returns whether it is the address that VirtualBox and QEMU give each guest.
 */
bool interfaces_is_nat(const struct addr *a);

#endif
