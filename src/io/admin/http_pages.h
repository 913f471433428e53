/* The routes of the HTTP server. */
#ifndef IO_ADMIN_HTTP_PAGES_H
#define IO_ADMIN_HTTP_PAGES_H

#include "io/admin/http.h"

/* Returns how many bytes of this request's body to keep. */
size_t http_body_limit(const struct http_pages *p,
		       const struct http_request *q);
void http_route(const struct http_pages *p, const struct http_request *q,
		struct http_answer *a);

#endif
