/* Seeds whose address is on no interface, because a router or a cloud provider
 * translates it. Such a seed listens on all addresses. Its own machine may be
 * unable to dial the public one, so a mark tells programs there to use
 * loopback. Any thread. */
#ifndef IO_NET_TRANSLATED_H
#define IO_NET_TRANSLATED_H

#include "config/config.h"

/* Returns the IPv4 address among those of a name, or else the IPv6 address, if
 * this machine lacks it. NULL otherwise, and for a name of several seeds. */
const struct addr *translated_address(const struct addr *v, size_t n);
/* Returns whether a connection to that address arrives at this machine. The
 * port must be free. Blocks for up to half a second. */
bool translated_leads_here(const struct addr *a);
/* Marks the seed as running here until sock_close of the result; or -1. */
int translated_mark(const struct config_seed *seed);
bool translated_is_marked(const struct config_seed *seed);

#endif
