#include "base/payload64.h"

#include "base/payload64_avx2.h"

#define NO_DIGIT 64
#define VALUE(c)                                              \
	(uint8_t)((c) >= 'A' && (c) <= 'Z'   ? (c) - 'A'      \
		  : (c) >= 'a' && (c) <= 'z' ? (c) - 'a' + 26 \
		  : (c) >= '0' && (c) <= '9' ? (c) - '0' + 52 \
		  : (c) == '+'               ? 62             \
		  : (c) == '/'               ? 63             \
					     : NO_DIGIT)
#define VALUES4(c) VALUE(c), VALUE((c) + 1), VALUE((c) + 2), VALUE((c) + 3)
#define VALUES16(c) \
	VALUES4(c), VALUES4((c) + 4), VALUES4((c) + 8), VALUES4((c) + 12)
#define VALUES64(c) \
	VALUES16(c), VALUES16((c) + 16), VALUES16((c) + 32), VALUES16((c) + 48)

static const uint8_t values[256] = { VALUES64(0), VALUES64(64), VALUES64(128),
				     VALUES64(192) };
static const char digits[] =
	"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static inline uint32_t base64_digit_value(char c)
{
	return values[(uint8_t)c];
}

/* Encodes n bytes (1 to 3) as four base64 characters, padded with '='. */
static inline void encode_group(const uint8_t *in, size_t n, char *out)
{
	unsigned second = n > 1 ? in[1] : 0, third = n > 2 ? in[2] : 0;
	uint32_t v = (uint32_t)in[0] << 16 | second << 8 | third;

	out[0] = digits[v >> 18];
	out[1] = digits[v >> 12 & 63];
	out[2] = (char)(n > 1 ? digits[v >> 6 & 63] : '=');
	out[3] = (char)(n > 2 ? digits[v & 63] : '=');
}

static inline void decode_group(const char *in, size_t n, uint8_t *out)
{
	uint32_t second = base64_digit_value(in[1]),
		 third = base64_digit_value(in[2]);

	out[0] = (uint8_t)(base64_digit_value(in[0]) << 2 | second >> 4);
	if (n > 1)
		out[1] = (uint8_t)(second << 4 | third >> 2);
	if (n > 2)
		out[2] = (uint8_t)(third << 6 | base64_digit_value(in[3]));
}

void payload64_encode(const void *bytes, size_t n, char *out)
{
	const uint8_t *in = bytes;
	size_t i = VECTORIZED(encode_groups(in, n / 3, out));

	for (; i < n / 3; i++)
		encode_group(in + 3 * i, 3, out + 4 * i);
	if (n % 3 > 0)
		encode_group(in + 3 * i, n % 3, out + 4 * i);
}

void payload64_decode(const char *text, size_t bytes, void *out)
{
	uint8_t *to = out;
	size_t i = VECTORIZED(decode_groups(text, bytes / 3, to));

	for (; i < bytes / 3; i++)
		decode_group(text + 4 * i, 3, to + 3 * i);
	if (bytes % 3 > 0)
		decode_group(text + 4 * i, bytes % 3, to + 3 * i);
}

size_t payload64_scan(const char *text, size_t n, size_t *bytes)
{
	size_t count = VECTORIZED(count_digits(text, n)), whole, rest;

	while (count < n && base64_digit_value(text[count]) != NO_DIGIT)
		count++;
	rest = count % 4;
	whole = count - rest;
	*bytes = whole / 4 * 3;
	/* A last group needs its padding, and its unused bits must be 0. */
	if (rest < 2 || n - whole < 4 || text[count] != '=' ||
	    text[whole + 3] != '=' ||
	    (base64_digit_value(text[count - 1]) & (rest == 2 ? 15 : 3)) != 0)
		return whole;
	*bytes += rest - 1;
	return whole + 4;
}

bool payload64_decode_in_place(char *text, size_t n, size_t *bytes)
{
	if (payload64_scan(text, n, bytes) != n)
		return false;
	payload64_decode(text, *bytes, text);
	return true;
}

void payload64_add(struct buf *b, const void *bytes, size_t n)
{
	if (n == 0 || !buf_reserve(b, payload64_size(n) + 1))
		return;
	payload64_encode(bytes, n, b->data + b->len);
	b->len += payload64_size(n);
}

void payload64_json(struct buf *b, const void *bytes, size_t n, bool base64)
{
	if (!base64) {
		buf_json(b, bytes, n);
		return;
	}
	buf_char(b, '"');
	payload64_add(b, bytes, n);
	buf_str(b, "\",\"encoding\":\"base64\"");
}
