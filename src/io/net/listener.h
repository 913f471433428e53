/* Listens at one port of an IPv4 and an IPv6 address: a name may stand for
 * both, and who dials it may choose either.
 *
 * One thread at a time. Stopped by shutting down fds[0], as a waker does.
 */
#ifndef IO_LISTENER_H
#define IO_LISTENER_H

#include "io/net/sock.h"

/* What is said, with the name, when that host may not be served. */
#define LISTENER_OWN_NAME                                                      \
	"%s is 127.0.1.1 here, which nobody else can reach, so it means all "  \
	"addresses of this host; without a key anybody could join there: set " \
	"[security] key_file (peer --genkey makes a key), or write 127.0.0.1 " \
	"for this host alone"

struct listener {
	int fds[2]; /* one of each family */
	size_t n;
	size_t last; /* the one that accepted last */
};

/* Where to listen for a name. Debian gives a machine's own name the address
 * 127.0.1.1, which nobody else can reach: that means this host, and all its
 * addresses (*itself). As sock_resolve, which may block. */
enum err MUST_CHECK listener_resolve(const char *host, uint16_t port,
				     struct addr out[SOCK_RESOLVE_MAX],
				     size_t *n, bool *itself);

/* The first address has to do, and *bound is that with its real port. Of the
 * other family it is the first that this machine has, if any; a second one of
 * the same family is another host as a rule. ERR_SYSTEM with errno. */
enum err MUST_CHECK listener_open(struct listener *l, const struct addr *addrs,
				  size_t n, struct addr *bound);
/* The next caller at any of them; ERR_SYSTEM with errno. */
enum err MUST_CHECK listener_accept(struct listener *l, int *fd,
				    struct addr *remote);
void listener_close(struct listener *l);

#endif
