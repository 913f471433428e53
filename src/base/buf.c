#include "base/buf.h"

#include "base/utf8.h"
#include "base/word.h"

#include <stdarg.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void buf_free(struct buf *b)
{
	free(b->data);
	*b = (struct buf){ 0 };
}

void buf_reset(struct buf *b)
{
	b->len = 0;
	b->failed = false;
}

static bool grow(struct buf *b, size_t n)
{
	size_t cap = b->cap ? b->cap : 128;
	bool overflows = false;
	char *data;

	while (cap - b->len < n && !overflows)
		overflows = ckd_mul(&cap, cap, 2);
	data = overflows ? NULL : realloc(b->data, cap);
	if (data == NULL) {
		b->failed = true;
		return false;
	}
	b->data = data;
	b->cap = cap;
	return true;
}

bool buf_reserve(struct buf *b, size_t n)
{
	return !b->failed && (n <= b->cap - b->len || grow(b, n));
}

void buf_add(struct buf *b, const void *bytes, size_t n)
{
	if (n == 0 || !buf_reserve(b, n))
		return;
	memcpy(b->data + b->len, bytes, n);
	b->len += n;
}

void buf_str(struct buf *b, const char *text)
{
	buf_add(b, text, strlen(text));
}

void buf_char(struct buf *b, char c)
{
	if (buf_reserve(b, 1))
		b->data[b->len++] = c;
}

#define PAIRS(tens)                                                         \
	tens "0" tens "1" tens "2" tens "3" tens "4" tens "5" tens "6" tens \
	     "7" tens "8" tens "9"

size_t decimal_write(char out[DECIMAL_MAX], uint64_t v)
{
	static const char pairs[] =
		PAIRS("0") PAIRS("1") PAIRS("2") PAIRS("3") PAIRS("4")
			PAIRS("5") PAIRS("6") PAIRS("7") PAIRS("8") PAIRS("9");
	size_t n = 1, i;

	for (uint64_t limit = 10; n < DECIMAL_MAX && v >= limit; limit *= 10)
		n++;
	for (i = n; i >= 2; i -= 2, v /= 100)
		memcpy(out + i - 2, pairs + v % 100 * 2, 2);
	if (i > 0)
		out[0] = (char)('0' + v);
	return n;
}

void buf_u64(struct buf *b, uint64_t v)
{
	if (buf_reserve(b, DECIMAL_MAX))
		b->len += decimal_write(b->data + b->len, v);
}

void buf_fmt(struct buf *b, const char *fmt, ...)
{
	va_list args;
	int n;

	if (!buf_reserve(b, 128))
		return;
	va_start(args, fmt);
	n = vsnprintf(b->data + b->len, b->cap - b->len, fmt, args);
	va_end(args);
	if (n >= 0 && (size_t)n >= b->cap - b->len) {
		if (!buf_reserve(b, (size_t)n + 1))
			return;
		va_start(args, fmt);
		n = vsnprintf(b->data + b->len, b->cap - b->len, fmt, args);
		va_end(args);
	}
	if (n > 0)
		b->len += (size_t)n;
}

void buf_drop(struct buf *b, size_t n)
{
	b->len -= n;
	if (b->len > 0)
		memmove(b->data, b->data + n, b->len);
}

const char *buf_text(struct buf *b)
{
	if (!buf_reserve(b, 1))
		return NULL;
	b->data[b->len] = '\0';
	return b->data;
}

const char *buf_said(struct buf *b)
{
	const char *text = buf_text(b);

	return text != NULL ? text : err_text(ERR_NOMEM);
}

/* The letter of a two-character JSON escape, or 0. */
static char short_escape(unsigned char c)
{
	static const char letters[] = {
		['"'] = '"',  ['\\'] = '\\', ['\b'] = 'b', ['\f'] = 'f',
		['\n'] = 'n', ['\r'] = 'r',  ['\t'] = 't',
	};

	return c < sizeof letters ? letters[c] : 0;
}

static char *put_escape(char *at, unsigned char c)
{
	static const char hex[] = "0123456789abcdef";
	char letter = short_escape(c);

	*at++ = '\\';
	if (letter != 0) {
		*at++ = letter;
		return at;
	}
	memcpy(at, "u00", 3);
	at[3] = hex[c >> 4];
	at[4] = hex[c & 15];
	return at + 5;
}

static bool is_to_escape(unsigned char c)
{
	return c < 0x20 || c == '"' || c == '\\';
}

#define BLOCK_BYTES (4 * WORD_BYTES)

static inline bool is_plain_block(const unsigned char *p)
{
	return (word_to_escape(word_load(p)) |
		word_to_escape(word_load(p + WORD_BYTES)) |
		word_to_escape(word_load(p + 2 * WORD_BYTES)) |
		word_to_escape(word_load(p + 3 * WORD_BYTES))) == 0;
}

size_t json_write(char *out, const void *bytes, size_t n)
{
	const unsigned char *p = bytes;
	char *at = out;
	size_t i = 0;

	*at++ = '"';
	for (; n - i >= BLOCK_BYTES && is_plain_block(p + i);
	     i += BLOCK_BYTES) {
		memcpy(at, p + i, BLOCK_BYTES);
		at += BLOCK_BYTES;
	}
	/* A whole word has room whatever comes of it: the last quote stands
	 * behind. */
	while (n - i >= WORD_BYTES) {
		uint64_t found = word_to_escape(word_load(p + i));
		size_t plain = found != 0 ? word_first(found) : WORD_BYTES;

		memcpy(at, p + i, WORD_BYTES);
		at += plain;
		i += plain;
		if (found != 0)
			at = put_escape(at, p[i++]);
	}
	for (; i < n; i++) {
		if (is_to_escape(p[i]))
			at = put_escape(at, p[i]);
		else
			*at++ = (char)p[i];
	}
	*at++ = '"';
	return (size_t)(at - out);
}

static size_t escape_size(unsigned char c)
{
	return short_escape(c) != 0 ? 2 : 6;
}

size_t json_size(const void *bytes, size_t n)
{
	const unsigned char *p = bytes;
	size_t size = n + 2, i = 0;

	while (n - i >= BLOCK_BYTES && is_plain_block(p + i))
		i += BLOCK_BYTES;
	for (; n - i >= WORD_BYTES; i += WORD_BYTES) {
		uint64_t found = word_to_escape(word_load(p + i));

		for (; found != 0; found &= found - 1)
			size += escape_size(p[i + word_first(found)]) - 1;
	}
	for (; i < n; i++)
		if (is_to_escape(p[i]))
			size += escape_size(p[i]) - 1;
	return size;
}

/* Returns the code point at p if some readers end a line there, or a terminal
 * acts on it: a C1 control, U+2028 or U+2029. Otherwise 0. */
static unsigned line_breaker(const unsigned char *p, size_t n)
{
	if (n >= 2 && p[0] == 0xc2 && (p[1] & 0xe0) == 0x80)
		return p[1];
	if (n >= 3 && p[0] == 0xe2 && p[1] == 0x80 && (p[2] | 1) == 0xa9)
		return 0x2000u | (p[2] & 0x3fu);
	return 0;
}

static bool may_have_line_breaker(const void *bytes, size_t n)
{
	return n > 0 && (memchr(bytes, 0xc2, n) != NULL ||
			 memchr(bytes, 0xe2, n) != NULL);
}

/* Escapes the line breakers in the JSON string that ends the buffer and begins
 * at `start`. */
static void escape_line_breakers(struct buf *b, size_t start)
{
	const unsigned char *p = (const unsigned char *)b->data + start;
	size_t n = b->len - start, done = 0;
	struct buf out = { 0 };

	for (size_t i = 0; i < n; i++) {
		unsigned point = line_breaker(p + i, n - i);

		if (point == 0)
			continue;
		buf_add(&out, p + done, i - done);
		buf_fmt(&out, "\\u%04x", point);
		done = i + (point < 0x100 ? 2 : 3);
	}
	if (done == 0)
		return;
	buf_add(&out, p + done, n - done);
	b->len = start;
	b->failed |= out.failed;
	buf_add(b, out.data, out.len);
	buf_free(&out);
}

void buf_json(struct buf *b, const void *bytes, size_t n)
{
	size_t start = b->len;

	if (!buf_reserve(b, json_size(bytes, n)))
		return;
	b->len += json_write(b->data + start, bytes, n);
	if (may_have_line_breaker(b->data + start, b->len - start))
		escape_line_breakers(b, start);
}

size_t buf_json_size(const void *bytes, size_t n)
{
	const unsigned char *p = bytes;
	size_t size = json_size(bytes, n);

	if (!may_have_line_breaker(bytes, n))
		return size;
	for (size_t i = 0; i < n; i++)
		if (line_breaker(p + i, n - i) != 0)
			size += p[i] == 0xc2 ? 4 : 3;
	return size;
}

void buf_json_after(struct buf *b, const char *prefix, const char *text)
{
	buf_str(b, prefix);
	buf_json(b, text, strlen(text));
}

/* Line and paragraph separators, and what turns the direction of text: with
 * those a line can look like two, or like another one. */
static bool misleads(const unsigned char *p, size_t len)
{
	unsigned point;

	if (len != 3 || p[0] != 0xe2)
		return false;
	point = 0x2000u | (p[1] & 0x3fu) << 6 | (p[2] & 0x3fu);
	return (point >= 0x2028 && point <= 0x202e) ||
	       (point >= 0x2066 && point <= 0x2069);
}

/* How each byte is shown unless it is part of a longer character. */
#define PRINTS(c) ((c) >= 0x20 && (c) < 0x7f)
#define HEX(n) ((n) < 10 ? '0' + (n) : 'a' + (n)-10)
#define LETTER(c)            \
	((c) == '\b'   ? 'b' \
	 : (c) == '\t' ? 't' \
	 : (c) == '\n' ? 'n' \
	 : (c) == '\f' ? 'f' \
	 : (c) == '\r' ? 'r' \
		       : 'x')
#define SHOWN(c)                                                               \
	{                                                                      \
		{ PRINTS(c) ? (c) : '\\', LETTER(c), HEX((c) / 16),            \
		  HEX((c) % 16) },                                             \
			PRINTS(c)          ? 1                                 \
			: LETTER(c) != 'x' ? 2                                 \
					   : 4,                                \
			(c) >= 0xc2 && (c) <= 0xf4, (c) >= 0x80 && (c) <= 0xbf \
	}
#define SHOWN4(c) SHOWN(c), SHOWN((c) + 1), SHOWN((c) + 2), SHOWN((c) + 3)
#define SHOWN16(c) SHOWN4(c), SHOWN4((c) + 4), SHOWN4((c) + 8), SHOWN4((c) + 12)
#define SHOWN64(c) \
	SHOWN16(c), SHOWN16((c) + 16), SHOWN16((c) + 32), SHOWN16((c) + 48)

static const struct shown {
	uint8_t text[4];
	uint16_t length;
	bool leads, continues; /* a character of UTF-8 */
} shown[256] = { SHOWN64(0), SHOWN64(64), SHOWN64(128), SHOWN64(192) };

/* Returns 0 unless p begins with a harmless character of several bytes. */
static size_t wide_length(const unsigned char *p, size_t n)
{
	size_t len = utf8_sequence(p, n);
	bool is_control = len == 2 && p[0] == 0xc2 && p[1] < 0xa0;

	return is_control || misleads(p, len) ? 0 : len;
}

/* Adding 1 finds DEL, and subtracting a blank finds the control characters. */
static size_t printable_words(const unsigned char *p, size_t n)
{
	const uint64_t ones = UINT64_MAX / 255;
	size_t i = 0;

	for (; n - i >= WORD_BYTES; i += WORD_BYTES) {
		uint64_t w = word_load(p + i);

		if (word_beyond_ascii(w | (w + ones) | (w - ' ' * ones)) != 0)
			break;
	}
	return i;
}

bool is_printable(const void *bytes, size_t n)
{
	const unsigned char *p = bytes;
	size_t len = 1;

	for (size_t i = 0; i < n && len > 0; i += len)
		len = p[i] < 0x80 ? PRINTS(p[i]) : wide_length(p + i, n - i);
	return len > 0;
}

void buf_visible(struct buf *b, const void *bytes, size_t n)
{
	const unsigned char *p = bytes;
	size_t i = printable_words(p, n), len;
	char *at;

	buf_add(b, p, i);
	if (i == n || !buf_reserve(b, 4 * (n - i)))
		return;
	for (at = b->data + b->len; i < n; i++) {
		const struct shown *s = &shown[p[i]];

		/* Both bytes at once: random data makes each unpredictable. */
		if (i + 1 < n && (s->leads & shown[p[i + 1]].continues) &&
		    (len = wide_length(p + i, n - i)) > 0) {
			for (size_t end = i + len - 1; i < end; i++)
				*at++ = (char)p[i];
			*at++ = (char)p[i];
		} else {
			memcpy(at, s->text, sizeof s->text);
			at += s->length;
		}
	}
	b->len = (size_t)(at - b->data);
}

void buf_excerpt(struct buf *b, const void *bytes, size_t n, size_t max)
{
	buf_visible(b, bytes, n < max ? n : max);
	buf_str(b, n > max ? "..." : "");
}

void buf_json_visible(struct buf *b, const void *bytes, size_t n)
{
	struct buf visible = { 0 };

	buf_visible(&visible, bytes, n);
	buf_json(b, visible.len > 0 ? visible.data : "", visible.len);
	b->failed |= visible.failed;
	buf_free(&visible);
}

bool decimal_read(const char *text, size_t n, uint64_t max, uint64_t *out)
{
	uint64_t v = 0;

	for (size_t i = 0; i < n; i++) {
		uint64_t digit = (uint64_t)(text[i] - '0');

		if (text[i] < '0' || text[i] > '9' || digit > max ||
		    v > (max - digit) / 10)
			return false;
		v = v * 10 + digit;
	}
	if (n > 0)
		*out = v;
	return n > 0;
}

size_t count_newlines(const char *text, size_t n)
{
	size_t count = 0;

	for (size_t i = 0; i < n; i++)
		count += text[i] == '\n';
	return count;
}

bool is_same_word(const char *word, const char *text, size_t n)
{
	return strlen(word) == n && memcmp(word, text, n) == 0;
}

void buf_shell_word(struct buf *b, const char *word)
{
	bool plain =
		word[strcspn(word, " \t\n!\"#$&'()*;<>?[\\]^`{|}~")] == '\0';

	buf_str(b, plain ? "" : "'");
	for (; *word != '\0'; word++)
		if (*word == '\'')
			buf_str(b, "'\\''");
		else
			buf_char(b, *word);
	buf_str(b, plain ? "" : "'");
}

void buf_escape_non_ascii(struct buf *b)
{
	const unsigned char *p = (const unsigned char *)b->data;
	struct buf out = { .failed = b->failed };
	size_t copied = 0;

	for (size_t i = 0; i < b->len; i++) {
		unsigned code;
		size_t n;

		i += utf8_ascii_run(p + i, b->len - i);
		n = utf8_sequence(p + i, b->len - i);
		if (n == 0)
			continue;
		code = p[i] & (0x7fU >> n);
		buf_add(&out, p + copied, i - copied);
		for (copied = i + n; i + 1 < copied; i++)
			code = code << 6 | (p[i + 1] & 0x3fU);
		if (code > 0xffff) /* a surrogate pair */
			buf_fmt(&out, "\\u%04x", 0xd7c0 + (code >> 10));
		buf_fmt(&out, "\\u%04x",
			code > 0xffff ? 0xdc00 + (code & 0x3ff) : code);
	}
	if (copied == 0)
		return;
	buf_add(&out, p + copied, b->len - copied);
	buf_free(b);
	*b = out;
}
