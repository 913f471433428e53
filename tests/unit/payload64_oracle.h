/* Compares both paths of base/payload64.h with libsodium. Buffers have their
 * exact size, so that a sanitizer sees any access beyond them. */
#ifndef PAYLOAD64_ORACLE_H
#define PAYLOAD64_ORACLE_H

#include "base/crypto.h"
#include "base/payload64.h"
#include "test.h"

static __typeof__(payload64_encode) portable_encode;
static __typeof__(payload64_scan) portable_scan;
static __typeof__(payload64_decode) portable_decode;
__typeof__(payload64_add) portable_add;
__typeof__(payload64_json) portable_json;
__typeof__(payload64_decode_in_place) portable_decode_in_place;

static const struct path64 {
	__typeof__(payload64_encode) *encode;
	__typeof__(payload64_scan) *scan;
	__typeof__(payload64_decode) *decode;
	__typeof__(payload64_decode_in_place) *decode_in_place;
} paths64[2] = { { payload64_encode, payload64_scan, payload64_decode,
		   payload64_decode_in_place },
		 { portable_encode, portable_scan, portable_decode,
		   portable_decode_in_place } };

#define PAYLOAD64_PORTABLE
#define payload64_encode portable_encode
#define payload64_add portable_add
#define payload64_json portable_json
#define payload64_scan portable_scan
#define payload64_decode portable_decode
#define payload64_decode_in_place portable_decode_in_place
#include "base/payload64.c" /* NOLINT(bugprone-suspicious-include) */

static inline void *exactly(size_t n)
{
	void *memory = malloc(n > 0 ? n : 1);

	assert_non_null(memory);
	return memory;
}

static inline void check_prefix64(const struct path64 *p, const char *text,
				  const void *expected, size_t n)
{
	void *got = exactly(n);

	p->decode(text, n, got);
	assert_memory_equal(got, expected, n);
	free(got);
}

/* Returns whether the text is valid. */
static inline bool check_decoding64(const void *given, size_t n)
{
	char *text = memcpy(exactly(n), given, n), *expected = exactly(n);
	size_t size = 0, bytes;
	bool valid = base64_decode(text, n, expected, n, &size) == ERR_OK;

	for (const struct path64 *p = paths64; p < paths64 + 2; p++) {
		size_t length = p->scan(text, n, &bytes);

		assert_int_equal(length == n, valid);
		assert_int_equal(
			base64_decode(text, length, expected, n, &size),
			ERR_OK);
		assert_int_equal(bytes, size);
		check_prefix64(p, text, expected, size);
		check_prefix64(p, text, expected, size / 2);
		assert_int_equal(p->decode_in_place(text, n, &bytes), valid);
		if (valid)
			assert_memory_equal(text, expected, size);
		memcpy(text, given, n);
	}
	free(expected);
	free(text);
	return valid;
}

static inline void check_encoding64(const void *given, size_t n)
{
	size_t size = base64_size(n);
	char *bytes = memcpy(exactly(n), given, n);
	char *expected = exactly(size + 1), *got = exactly(size);

	assert_int_equal(payload64_size(n), size);
	base64_encode(bytes, n, expected);
	for (const struct path64 *p = paths64; p < paths64 + 2; p++) {
		memset(got, 0, size);
		p->encode(bytes, n, got);
		assert_memory_equal(got, expected, size);
	}
	assert_true(check_decoding64(got, size));
	free(got);
	free(expected);
	free(bytes);
}

#endif
