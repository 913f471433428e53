/* The thread that accepts HTTP connections and drives libmicrohttpd. We do not
 * use the library's own loop, because it spins when file descriptors run
 * out. */
#ifndef IO_ADMIN_HTTP_SERVER_H
#define IO_ADMIN_HTTP_SERVER_H

#include "io/admin/http.h"

struct http_server;

/* Starts the server's thread. The caller still owns the listening socket.
 * Returns NULL and sets errno on error. */
struct http_server *http_server_start(int listener,
				      const struct http_pages *pages);
void http_server_stop(struct http_server *s);

#endif
