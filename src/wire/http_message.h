/* The HTTP/1.0 messages in which a daemon passes a query to a running program,
 * and gets its answer (docs/protocol.md). Pure. */
#ifndef WIRE_HTTP_MESSAGE_H
#define WIRE_HTTP_MESSAGE_H

#include "wire/message.h"

#define HTTP_MESSAGE_HEAD_MAX 16384
#define HTTP_MESSAGE_OPEN SIZE_MAX /* the body ends with the connection */

/* The texts point into the message. */
struct http_message {
	size_t head_bytes, body_bytes;
	unsigned status; /* 0 in a request */
	struct plain_text from, key;
};

/* Parses the head. ERR_NOT_FOUND: it is incomplete; ERR_TOO_LONG; ERR_SYNTAX,
 * also for a body in chunks. */
enum err MUST_CHECK http_message_parse(const char *text, size_t n,
				       struct http_message *m);
void http_message_add_query(struct buf *out, const char *name, const char *from,
			    const char *key, struct bytes data);
void http_message_add_answer(struct buf *out, bool ok, struct bytes data);

#endif
