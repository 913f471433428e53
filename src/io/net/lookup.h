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
/* After this, a name server is not just slow. */
#define LOOKUP_SILENT_MS 15000

/* As sock_resolve, with that patience; also ERR_STOPPED. */
enum err MUST_CHECK lookup(const char *host, uint16_t port, struct waker *w,
			   int64_t patience_ms,
			   struct addr out[SOCK_RESOLVE_MAX], size_t *n);
/* Limits each wait for a look-up, for the rest of the process's life. */
void lookup_limit(int64_t ms);
/* Looks up the names of all seeds at once, and waits until the deadline at
 * most. lookup_last has the results. */
void lookup_seeds(const struct config *c, int64_t deadline_ms);
/* Returns how long its last call waited in vain, to be deducted from --wait. */
int64_t lookup_delay_ms(void);
/* Returns the number of the last addresses of a name, without a look-up. */
size_t lookup_last(const char *host, uint16_t port,
		   struct addr out[SOCK_RESOLVE_MAX]);
/* Returns why those may be outdated: ERR_TIMEOUT while a look-up runs, or its
 * error. Otherwise ERR_OK. */
enum err lookup_doubt(const char *host);
/* Returns the error that makes the last addresses serve, once until the name
 * resolves again. ERR_NOT_FOUND may follow another error. Otherwise ERR_OK. */
enum err lookup_news(const char *host);
/* Starts a look-up even if one runs, because that one may use former settings
 * of the resolver. Returns false if the host is an address. */
bool lookup_restart(const char *host);
/* Returns the latest result since then, or ERR_TIMEOUT while there is none.
 * A new address is ERR_MISLED until a seed has authenticated there. */
enum err lookup_result(const char *host);
/* Repeats an overdue look-up in a child, which saves the answer. A command
 * calls this as it ends, or it would never learn from a slow name server. */
void lookup_hand_over(const char *host);
/* Returns whether the name no longer has an address that has just failed. It
 * awaits a running look-up, unless the one before it has failed; less long if
 * the seed has become `dispensable` by then. */
bool lookup_has_moved(const char *host, const struct addr *from,
		      struct waker *w, int64_t deadline_ms,
		      const _Atomic bool *dispensable);
/* Records that a seed has authenticated there, which retires the name's former
 * addresses. switched: its usual family has failed, so keep this one. */
void lookup_confirm(const char *host, const struct addr *who, bool switched);
/* Returns whether lookup_confirm has retired that address, and the name has not
 * regained it. It starts no look-up. */
bool lookup_is_retired(const char *host, const struct addr *a);
/* Records that no seed answers. If the name server's addresses are new, the
 * former ones then serve for a minute, or until they have failed once for each
 * of the name's `seeds`; meanwhile the error is ERR_MISLED. Returns whether
 * `who` is such a former address. ERR_KEY never leads back to one, because an
 * excluded seed may be there, and accept the old key. */
bool lookup_blame(const char *host, const struct addr *who, enum err e,
		  size_t seeds);
/* Returns the family in which to ask a name's seeds, or ADDR_NONE. */
int lookup_family(const char *host);
/* Reads the remembered addresses now, as before giving up privileges. */
void lookup_recall(const char *host);

#endif
