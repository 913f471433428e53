#include "wire/http_message.h"

#include "base/ascii.h"
#include "base/buf.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define FROM "Seedpeer-From"
#define KEY "Seedpeer-Key"
#define EDGE "Seedpeer-Edge"
#define WITHIN "Seedpeer-Within-Ms"
#define NO_CANCEL "Seedpeer-No-Cancel"
#define LENGTH "Content-Length"
/* A value of body_bytes that marks conflicting Content-Length headers. */
#define LENGTHS_DIFFER (SIZE_MAX / 2 + 1)

static bool is_blank(char c)
{
	return c == ' ' || c == '\t' || c == '\r';
}

static struct plain_text trim_blanks(const char *at, const char *end)
{
	while (at < end && is_blank(*at))
		at++;
	while (at < end && is_blank(end[-1]))
		end--;
	return (struct plain_text){ at, (size_t)(end - at) };
}

/* Accepts "POST ..." and "HTTP/1.x NNN ...". */
static bool read_first_line(struct plain_text line, struct http_message *m)
{
	const size_t at = strlen("HTTP/1.x "), digits = 3;
	uint64_t status;

	if (line.n > strlen("POST ") && memcmp(line.at, "POST ", 5) == 0)
		return true;
	if (line.n < at + digits || memcmp(line.at, "HTTP/1.", at - 2) != 0 ||
	    !decimal_read(line.at + at, digits, 999, &status) ||
	    (line.n > at + digits && line.at[at + digits] != ' '))
		return false;
	m->status = (unsigned)status;
	return status >= 100;
}

static bool read_header(struct plain_text line, struct http_message *m)
{
	const char *colon = memchr(line.at, ':', line.n);
	struct plain_text value;
	char name[24];
	uint64_t length;

	if (colon == nullptr)
		return false;
	value = trim_blanks(colon + 1, line.at + line.n);
	(void)snprintf(name, sizeof name, "%.*s", (int)(colon - line.at),
		       line.at);
	if (ascii_casecmp(name, FROM) == 0)
		m->from = value;
	if (ascii_casecmp(name, KEY) == 0)
		m->key = value;
	if (ascii_casecmp(name, EDGE) == 0)
		m->edge = value;
	if (ascii_casecmp(name, NO_CANCEL) == 0)
		m->time.no_cancel = true;
	if (ascii_casecmp(name, WITHIN) == 0)
		(void)!decimal_read(value.at, value.n, INT32_MAX,
				    &m->time.within_ms);
	if (ascii_casecmp(name, "Transfer-Encoding") == 0) {
		m->chunked = value.n == strlen("chunked") &&
			     ascii_ncasecmp(value.at, "chunked", value.n) == 0;
		return m->chunked;
	}
	if (ascii_casecmp(name, LENGTH) != 0)
		return true;
	if (!decimal_read(value.at, value.n, SIZE_MAX / 2, &length))
		return false;
	if (m->body_bytes != HTTP_MESSAGE_OPEN && m->body_bytes != length)
		length = LENGTHS_DIFFER;
	m->body_bytes = (size_t)length;
	return true;
}

enum err http_message_parse(const char *text, size_t n, struct http_message *m)
{
	size_t limit = n < HTTP_MESSAGE_HEAD_MAX ? n : HTTP_MESSAGE_HEAD_MAX;
	const struct http_message empty = { .body_bytes = HTTP_MESSAGE_OPEN };

	*m = empty;
	for (size_t at = 0, start = 0; at < limit;) {
		const char *end = memchr(text + at, '\n', limit - at);
		bool is_first = at == start;
		struct plain_text line;

		if (end == nullptr)
			break;
		line = trim_blanks(text + at, end);
		at = (size_t)(end + 1 - text);
		if (is_first || line.n > 0) {
			if (!(is_first ? read_first_line : read_header)(line,
									m))
				return ERR_SYNTAX;
		} else if (m->status / 100 == 1) {
			*m = empty;
			start = at;
		} else if (m->body_bytes == LENGTHS_DIFFER && !m->chunked) {
			return ERR_SYNTAX;
		} else {
			m->head_bytes = at;
			return ERR_OK;
		}
	}
	return limit == HTTP_MESSAGE_HEAD_MAX ? ERR_TOO_LONG : ERR_NOT_FOUND;
}

/* Accepts "HEX" and "HEX;EXTENSIONS". */
static bool read_chunk_size(const char *at, const char *end, size_t *size)
{
	static const char digits[] = "0123456789abcdef";
	const char *semicolon = memchr(at, ';', (size_t)(end - at));
	struct plain_text hex =
		trim_blanks(at, semicolon != nullptr ? semicolon : end);

	*size = 0;
	for (size_t i = 0; i < hex.n; i++) {
		const char *digit = strchr(digits, ascii_lower(hex.at[i]));

		if (digit == nullptr || *digit == '\0' || *size > SIZE_MAX / 16)
			return false;
		*size = *size * 16 + (size_t)(digit - digits);
	}
	return hex.n > 0;
}

enum err http_chunks_decode(struct http_chunks *c, struct buf *b)
{
	const char *at = b->data + c->end, *end = b->data + b->len;

	for (;;) {
		size_t rest = (size_t)(end - at), n = MIN(c->left, rest);
		const char *eol;

		memmove(b->data + c->end, at, n);
		c->end += n;
		c->left -= n;
		at += n;
		rest -= n;
		eol = memchr(at, '\n', MIN(rest, HTTP_CHUNK_LINE_MAX));
		if (eol == nullptr) {
			memmove(b->data + c->end, at, rest);
			b->len = c->end + rest;
			return rest < HTTP_CHUNK_LINE_MAX ? ERR_NOT_FOUND
							  : ERR_SYNTAX;
		}
		if (c->in_chunk ? !is_same_word("\r", at, (size_t)(eol - at))
				: !read_chunk_size(at, eol, &c->left))
			return ERR_SYNTAX;
		if (!c->in_chunk && c->left == 0)
			return ERR_OK;
		c->in_chunk = !c->in_chunk;
		at = eol + 1;
	}
}

static void add_body(struct buf *out, struct bytes data)
{
	buf_fmt(out,
		"Content-Type: application/octet-stream\r\n" LENGTH
		": %zu\r\n\r\n",
		data.n);
	buf_add(out, data.at, data.n);
}

void http_message_add_query(struct buf *out, const char *name,
			    const struct http_asker *asker,
			    struct http_time time, struct bytes data)
{
	buf_fmt(out,
		"POST /%s HTTP/1.1\r\nHost: localhost\r\n"
		"Connection: close\r\n" FROM ": %s\r\n" WITHIN ": %llu\r\n",
		name, asker->from, (unsigned long long)time.within_ms);
	if (time.no_cancel)
		buf_str(out, NO_CANCEL ": yes\r\n");
	if (*asker->key != '\0')
		buf_fmt(out, KEY ": %s\r\n", asker->key);
	if (*asker->edge != '\0')
		buf_fmt(out, EDGE ": %s\r\n", asker->edge);
	add_body(out, data);
}

void http_message_add_answer(struct buf *out, bool ok, struct bytes data)
{
	buf_str(out, ok ? "HTTP/1.0 200 OK\r\n" : HTTP_MESSAGE_FAILED);
	add_body(out, data);
}
