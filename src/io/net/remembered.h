/* The files that cache the addresses of host names (docs/formats.md). Since
 * they are only a cache, any error counts as a missing file. Thread-safe. */
#ifndef IO_REMEMBERED_H
#define IO_REMEMBERED_H

#include "config/config.h"
#include "io/net/sock.h"

struct addresses {
	size_t n;
	struct addr v[SOCK_RESOLVE_MAX]; /* the ports are ignored */
};

/* Adds a directory in which this process reads and writes address cache files
 * from now on. */
void remembered_use_folder(const char *path);
/* Uses the control directory and the state directories of `c` for address cache
 * files. */
void remembered_use(const struct config *c);
/* Returns the host's addresses from the newest cache file. Ignores files that
 * an untrusted user could have written. */
struct addresses remembered_load_addresses(const char *host);
/* Saves the addresses in each cache directory that this user owns; root must
 * also own its whole path. An existing entry is replaced only if the addresses
 * are `fresh` from the name server. */
void remembered_save_addresses(const char *host, const struct addresses *a,
			       bool fresh);
/* Returns "HOST@seed", the cache name for the host's last DNS answer that led
 * to a seed. */
struct hostport_text remembered_proven_name(const char *host);

bool addresses_contain(const struct addresses *a, const struct addr *host);
/* Returns whether both lists hold the same IP addresses, and begin with the
 * same family. The order is otherwise ignored, because name servers vary it. */
bool addresses_are_same(const struct addresses *a, const struct addresses *b);
/* Moves the addresses of `family` to the front of `v`, and returns their
 * number. */
size_t addresses_move_family_first(struct addr *v, size_t n, int family);

#endif
