/* A name look-up that can be canceled. getaddrinfo cannot be interrupted, so a
 * detached thread calls it, and is abandoned if the caller is stopped. */
#ifndef IO_LOOKUP_H
#define IO_LOOKUP_H

#include "io/net/sock.h"
#include "io/os/waker.h"

/* As sock_resolve; also ERR_STOPPED, and ERR_SYSTEM with errno. w may be NULL.
 */
enum err MUST_CHECK lookup(const char *host, uint16_t port, struct waker *w,
			   struct addr out[SOCK_RESOLVE_MAX], size_t *n);

#endif
