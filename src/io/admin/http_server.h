/* The thread that accepts HTTP connections and drives libmicrohttpd. The
 * library's own loop would spin when descriptors run out. */
#ifndef IO_ADMIN_HTTP_SERVER_H
#define IO_ADMIN_HTTP_SERVER_H

#include "io/admin/http.h"

struct http_server;

/* The listener remains the caller's. Returns NULL with errno. */
struct http_server *http_server_start(int listener,
				      const struct http_pages *pages);
void http_server_stop(struct http_server *s);

#endif
