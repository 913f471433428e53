/* Supports a seed whose public address is on no local interface, because a
 * router or a cloud provider translates it (NAT). Such a seed listens on all
 * addresses. Its own machine may be unable to dial the public one, so the seed
 * binds an abstract socket, the mark, which tells local programs to use
 * loopback. Thread-safe. */
#ifndef IO_NET_TRANSLATED_H
#define IO_NET_TRANSLATED_H

#include "config/config.h"

/* Picks a name's IPv4 address from `v`, or else its IPv6 address, and returns
 * it if no local interface has it. Returns NULL if it is local, or if the name
 * has several addresses of that family. */
const struct addr *translated_address(const struct addr *v, size_t n);
/* Returns whether a connection to `a` arrives at this machine. The port must be
 * free. Blocks for up to half a second. */
bool translated_reaches_this_host(const struct addr *a);
/* Announces to local programs that the seed runs on this machine, until the
 * returned socket is passed to sock_close. Returns -1 on error. */
int translated_mark(const struct config_seed *seed);
/* Returns whether a running process on this machine has called translated_mark
 * for the seed. */
bool translated_is_marked(const struct config_seed *seed);

#endif
