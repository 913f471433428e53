/* The files that hold the last addresses of names (docs/formats.md). They are
 * only a cache, so every fault counts as a missing file. Any thread. */
#ifndef IO_REMEMBERED_H
#define IO_REMEMBERED_H

#include "config/config.h"
#include "io/net/sock.h"

struct addresses {
	size_t n;
	struct addr v[SOCK_RESOLVE_MAX]; /* their ports mean nothing */
};

/* Adds a folder for the files, for the rest of the process's life. */
void remembered_use_folder(const char *path);
/* Adds the control directory and the state directories. */
void remembered_use(const struct config *c);
/* Returns the newest addresses that no untrusted user can have written. */
struct addresses remembered_read(const char *host);
/* Saves the addresses in each folder that belongs to this user; for root, its
 * path must too. Unless they are `fresh` from the name server, they replace no
 * others. */
void remembered_write(const char *host, const struct addresses *a, bool fresh);
/* Returns the name under which a host's proven addresses are remembered. */
struct hostport_text remembered_proven(const char *host);

bool addresses_have(const struct addresses *a, const struct addr *host);
/* Compares the first family and the hosts, whose order name servers vary. */
bool addresses_are_same(const struct addresses *a, const struct addresses *b);
/* Moves the addresses of that family to the front, and returns their number. */
size_t addresses_part(struct addr *v, size_t n, int family);

#endif
