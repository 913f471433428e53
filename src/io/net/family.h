/* Finds out whether IPv4 or IPv6 leads to the seeds of a name. Any thread. */
#ifndef IO_FAMILY_H
#define IO_FAMILY_H

#include "io/net/lookup.h"

#define FAMILY_LEAD_MS 250 /* of the usual family */

/* Connects to all addresses of a name that has both families, after `slow` has
 * failed or stalled. Those of its family get a lead, because one stopped seed
 * says nothing about a family. Returns the first that connects if it is of the
 * other family, and otherwise none. fd: -1, or the open attempt at `slow`. */
struct addr family_test(const char *host, const struct addr *slow, int fd,
			struct waker *w, int64_t deadline_ms);

#endif
