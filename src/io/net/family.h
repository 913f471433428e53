/* Finds out whether IPv4 or IPv6 reaches the seeds behind a host name.
 * Thread-safe. */
#ifndef IO_FAMILY_H
#define IO_FAMILY_H

#include "io/net/lookup.h"

/* The head start of the address family that is currently in use. */
#define FAMILY_LEAD_MS 250

/* Call this after a connection to `slow` has failed or stalled. If `host` has
 * both IPv4 and IPv6 addresses, connects to all of them. Those in the family of
 * `slow` get a head start, because one stopped seed says nothing about a
 * family. Returns the first address that connects if it is in the other family,
 * and otherwise a zeroed address. `fd` is the socket that is still connecting
 * to `slow`, or -1. */
struct addr family_test(const char *host, const struct addr *slow, int fd,
			struct waker *w, int64_t deadline_ms);

#endif
