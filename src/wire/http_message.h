/* The HTTP messages in which a daemon passes a query to a running program,
 * and gets its answer (docs/protocol.md). Pure. */
#ifndef WIRE_HTTP_MESSAGE_H
#define WIRE_HTTP_MESSAGE_H

#include "wire/message.h"

#define HTTP_MESSAGE_HEAD_MAX 16384
#define HTTP_CHUNK_LINE_MAX 4096   /* a size with its extensions */
#define HTTP_MESSAGE_OPEN SIZE_MAX /* the body ends with the connection */
/* How the library begins a failure. Its program has chosen no HTTP status. */
#define HTTP_MESSAGE_FAILED "HTTP/1.0 500 Failed\r\n"

struct http_time {
	uint64_t within_ms; /* until the asker leaves; 0: unknown */
	bool no_cancel;
};

/* The texts point into the message. */
struct http_message {
	size_t head_bytes, body_bytes;
	unsigned status; /* 0 in a request */
	bool chunked;    /* overrides body_bytes */
	struct plain_text from, key;
	struct http_time time;
};

struct http_chunks {
	size_t end;    /* of the decoded bytes; start with that of the head */
	size_t left;   /* data bytes that the current chunk still lacks */
	bool in_chunk; /* the CRLF after its data is still to come */
};

/* Parses the head, which includes any interim answers (1xx) before it.
 * ERR_NOT_FOUND: it is incomplete; ERR_TOO_LONG; ERR_SYNTAX. */
enum err MUST_CHECK http_message_parse(const char *text, size_t n,
				       struct http_message *m);
/* Decodes in place what follows c->end in *b, and keeps an incomplete line.
 * ERR_NOT_FOUND: append more and call again; ERR_OK: the last chunk has come,
 * whatever trailers follow; ERR_SYNTAX. */
enum err MUST_CHECK http_chunks_decode(struct http_chunks *c, struct buf *b);
void http_message_add_query(struct buf *out, const char *name, const char *from,
			    const char *key, struct http_time time,
			    struct bytes data);
void http_message_add_answer(struct buf *out, bool ok, struct bytes data);

#endif
