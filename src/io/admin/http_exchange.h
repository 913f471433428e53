/* The single request of a connection and its answer, which is immediate,
 * deferred or a stream. For the server's thread. */
#ifndef IO_ADMIN_HTTP_EXCHANGE_H
#define IO_ADMIN_HTTP_EXCHANGE_H

#include "io/admin/http.h"
#include "io/admin/mhd.h"

struct http_exchange {
	const struct http_pages *pages;
	struct MHD_Connection *connection;
	struct http_request request;
	struct http_answer answer;
	struct buf upload;
	bool suspended;
	bool ending; /* the next poll resumes it for good */
};

void http_exchange_begin(struct http_exchange *x, const char *method,
			 const char *path);
void http_exchange_upload(struct http_exchange *x, const char *piece, size_t n);
enum MHD_Result http_exchange_answer(struct http_exchange *x);
/* Resumes a suspended connection if its task has something to send. */
void http_exchange_poll(struct http_exchange *x);
void http_exchange_clear(struct http_exchange *x);

#endif
