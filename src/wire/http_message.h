/* The HTTP messages in which a daemon passes a query to a running program,
 * and gets its answer (docs/protocol.md). Pure. */
#ifndef WIRE_HTTP_MESSAGE_H
#define WIRE_HTTP_MESSAGE_H

#include "wire/message.h"

#define HTTP_MESSAGE_HEAD_MAX 16384
/* The longest chunk-size line, including its extensions. */
#define HTTP_CHUNK_LINE_MAX 4096
/* The value of body_bytes without a Content-Length: the body ends when the
 * connection closes. */
#define HTTP_MESSAGE_OPEN SIZE_MAX
/* The status line that the library sends if a query handler fails. The
 * handler's program has not chosen this HTTP status. */
#define HTTP_MESSAGE_FAILED "HTTP/1.0 500 Failed\r\n"

struct http_time {
	uint64_t within_ms; /* how long the asker will wait; 0 if unknown */
	bool no_cancel;
};

/* Who has sent a query. `key` and `edge` are empty if it has proven none. */
struct http_asker {
	const char *from, *key, *edge;
};

/* A parsed HTTP header. `from`, `key` and `edge` point into the parsed text. */
struct http_message {
	size_t head_bytes, body_bytes;
	unsigned status; /* the HTTP status code; 0 in a request */
	bool chunked;    /* chunked transfer encoding; ignore body_bytes */
	struct plain_text from, key, edge;
	struct http_time time;
};

struct http_chunks {
	/* The offset at which the decoded body ends in the buffer. Initialize
	 * it to head_bytes. */
	size_t end;
	size_t left; /* data bytes that the current chunk still lacks */
	/* The CRLF after the current chunk's data is still to come. */
	bool in_chunk;
};

/* Parses an HTTP header. Interim (1xx) responses before it are skipped, and
 * count toward head_bytes. Returns ERR_NOT_FOUND if more input is needed, and
 * ERR_TOO_LONG or ERR_SYNTAX for a bad header. */
[[nodiscard]] enum err http_message_parse(const char *text, size_t n,
					  struct http_message *m);
/* Decodes the chunked data after c->end in *b, in place. Returns ERR_OK at the
 * last chunk, without waiting for trailers. Returns ERR_NOT_FOUND if the caller
 * must append more input and call again, and ERR_SYNTAX for bad input. */
[[nodiscard]] enum err http_chunks_decode(struct http_chunks *c, struct buf *b);
void http_message_add_query(struct buf *out, const char *name,
			    const struct http_asker *asker,
			    struct http_time time, struct bytes data);
void http_message_add_answer(struct buf *out, bool ok, struct bytes data);

#endif
