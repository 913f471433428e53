/* An exchange is the current request of an HTTP connection, and its answer. The
 * answer is sent at once, completed later by an http_task, or streamed. Only
 * the HTTP server's thread calls these functions. */
#ifndef IO_ADMIN_HTTP_EXCHANGE_H
#define IO_ADMIN_HTTP_EXCHANGE_H

#include "io/admin/http.h"
#include "io/admin/mhd.h"

#define HTTP_KEPT_MAX 128

/* The keep-alive state that all connections of a server share. */
struct http_kept {
	size_t count; /* The number of connections kept open after an answer. */
	int64_t posted_ms; /* When the last successful POST was answered. */
};

struct http_exchange {
	struct http_kept *kept;
	const struct http_pages *pages;
	struct MHD_Connection *connection;
	struct http_request request;
	struct http_answer answer;
	struct buf upload;
	/* The bytes of the body that count toward HTTP_BULKS_MAX. They still
	 * count after a task has taken the body over. */
	size_t bulk_bytes;
	int64_t piece_us;       /* When the last piece of the body arrived. */
	bool keep_alive_wanted; /* The client wants keep-alive. */
	/* The connection stays open after the answer, and counts in
	 * kept->count. */
	bool keep_alive;
	bool reuses;  /* the client is known to reuse its connection */
	bool has_nul; /* The request's path contains %00, an escaped NUL. */
	/* A list is being sent in several parts, and is not complete yet. */
	bool partial;
	bool suspended;
	/* The connection is to be closed. If it is suspended, the next
	 * http_exchange_poll resumes it for that. */
	bool ending;

	/* The client of a stream has shut down its sending side. */
	bool half_closed;
	/* When to check next whether a half-closed client still reads. */
	int64_t probe_ms;
};

void http_exchange_begin(struct http_exchange *x, const char *method,
			 const char *path);
/* Appends a piece of the request's body. Bytes beyond the limit are counted,
 * but not stored. */
void http_exchange_append_body(struct http_exchange *x, const char *piece,
			       size_t n);
/* Frees the body, and ignores its further pieces. */
void http_exchange_discard_body(struct http_exchange *x);
/* Returns whether the headers announce a bulk that is too large, and that is to
 * be refused unread. If so, the announced size becomes the body's size. */
bool http_exchange_skip_body(struct http_exchange *x);
/* Routes the complete request, and queues its answer. If a task is to complete
 * the answer later, suspends the connection instead. */
enum MHD_Result http_exchange_answer(struct http_exchange *x);
/* Resumes a suspended connection if its task has something to send. */
void http_exchange_poll(struct http_exchange *x);
/* Ends a list that is being sent in parts, if there is one. With `failed`,
 * resets the connection at once. Otherwise libmicrohttpd would shut it down
 * gracefully, and the client would take the truncated list for complete. */
void http_exchange_end_list(struct http_exchange *x, bool failed);
/* Releases the request's task and buffers, so that the connection can serve
 * another request. */
void http_exchange_finish(struct http_exchange *x);
void http_exchange_clear(struct http_exchange *x);

#endif
