/* Name look-ups that do not depend on the name server. A name's last addresses
 * serve while its look-up is slow, and when it fails. getaddrinfo cannot be
 * interrupted, so a detached thread calls it, one at a time for each name. A
 * late answer serves the next caller. Any thread; w may be NULL. */
#ifndef IO_LOOKUP_H
#define IO_LOOKUP_H

#include "io/net/remembered.h"
#include "io/os/waker.h"

/* How long a look-up may take before the last addresses serve. */
#define LOOKUP_QUICK_MS 800
#define LOOKUP_SLOW_MS 6000  /* a second name server is asked after 5 s */
#define LOOKUP_GUESS_MS 1000 /* for a name without any, if a guess will do */

/* As sock_resolve, with that patience; also ERR_STOPPED. */
enum err MUST_CHECK lookup(const char *host, uint16_t port, struct waker *w,
			   int64_t patience_ms,
			   struct addr out[SOCK_RESOLVE_MAX], size_t *n);
/* Limits each wait for a look-up, for the rest of the process's life. */
void lookup_limit(int64_t ms);
/* Looks up the names of all seeds at once, and waits until the deadline at
 * most. lookup_last has the results. */
void lookup_seeds(const struct config *c, int64_t deadline_ms);
/* Returns the number of the last addresses of a name, without a look-up. */
size_t lookup_last(const char *host, uint16_t port,
		   struct addr out[SOCK_RESOLVE_MAX]);
/* Returns why those may be outdated: ERR_TIMEOUT while a look-up runs, or its
 * error. Otherwise ERR_OK. */
enum err lookup_doubt(const char *host);
/* Returns whether the name no longer has an address that has just failed. It
 * awaits a running look-up, unless the one before it has failed. */
bool lookup_has_moved(const char *host, const struct addr *from,
		      struct waker *w, int64_t deadline_ms);
/* Reads the remembered addresses now, as before giving up privileges. */
void lookup_recall(const char *host);

#endif
