/* The current request of a connection and its answer, which is immediate,
 * deferred or a stream. For the server's thread. */
#ifndef IO_ADMIN_HTTP_EXCHANGE_H
#define IO_ADMIN_HTTP_EXCHANGE_H

#include "io/admin/http.h"
#include "io/admin/mhd.h"

#define HTTP_KEPT_MAX 128

struct http_kept {
	size_t count;      /* connections that stay open after a POST */
	int64_t posted_ms; /* when the last POST was answered */
};

struct http_exchange {
	struct http_kept *kept;
	const struct http_pages *pages;
	struct MHD_Connection *connection;
	struct http_request request;
	struct http_answer answer;
	struct buf upload;
	bool may_stay; /* the client wants keep-alive */
	bool stays;    /* it is one of the kept ones */
	bool reuses;   /* the client is known to reuse its connection */
	bool has_nul;  /* in the path, escaped */
	bool partial;  /* a list in parts has begun and not ended */
	bool suspended;
	bool ending; /* the next poll resumes and ends it */

	bool half_closed; /* the client of a stream sends no more */
	int64_t probe_ms; /* when to check next that it still reads */
};

void http_exchange_begin(struct http_exchange *x, const char *method,
			 const char *path);
void http_exchange_upload(struct http_exchange *x, const char *piece, size_t n);
enum MHD_Result http_exchange_answer(struct http_exchange *x);
/* Resumes a suspended connection if its task has something to send. */
void http_exchange_poll(struct http_exchange *x);
/* Ends a list in parts, if one is being sent. A failure resets the connection
 * at once, because the library would shut it down in order before it closes the
 * socket, and the list would look complete. */
void http_exchange_end_list(struct http_exchange *x, bool failed);
/* Prepares for the next request, if there is one. */
void http_exchange_finish(struct http_exchange *x);
void http_exchange_clear(struct http_exchange *x);

#endif
