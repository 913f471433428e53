/* The vector path of payload64.c: 24 bytes or 32 digits at a time. It follows
 * the method of Mula and Lemire, https://arxiv.org/abs/1704.00605.
 *
 * Each function returns how much of its input it has handled. The last block
 * overlaps the one before it, so nothing is touched beyond the buffers. */
#ifndef BASE_PAYLOAD64_AVX2_H
#define BASE_PAYLOAD64_AVX2_H

#if defined(__x86_64__) && !defined(PAYLOAD64_PORTABLE)

#include <immintrin.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define VECTORIZED(call) (__builtin_cpu_supports("avx2") ? (call) : 0)
#define AVX2 static inline __attribute__((target("avx2")))
#define TABLE(...) _mm256_broadcastsi128_si256(_mm_setr_epi8(__VA_ARGS__))
#define EACH(byte) _mm256_set1_epi8(byte)

AVX2 __m256i high_nibbles(__m256i v)
{
	return _mm256_srli_epi16(v, 4) & EACH(15);
}

AVX2 void encode_block(const uint8_t *in, char *out)
{
	/* Each three bytes become one big-endian number of 32 bits. */
	const __m256i spread = _mm256_setr_epi8(
		2, 1, 0, -1, 5, 4, 3, -1, 8, 7, 6, -1, 11, 10, 9, -1, 6, 5, 4,
		-1, 9, 8, 7, -1, 12, 11, 10, -1, 15, 14, 13, -1);
	const __m256i offsets = TABLE('A', 'a' - 26, -4, -4, -4, -4, -4, -4, -4,
				      -4, -4, -4, '+' - 62, '/' - 63, 0, 0);
	__m256i v = _mm256_set_m128i(_mm_loadu_si128((const void *)(in + 8)),
				     _mm_loadu_si128((const void *)in));
	__m256i kind;

	v = _mm256_shuffle_epi8(v, spread);
	v = _mm256_srli_epi32(v, 18) |
	    (_mm256_srli_epi32(v, 4) & _mm256_set1_epi32(0x3f00)) |
	    (_mm256_slli_epi32(v, 10) & _mm256_set1_epi32(0x3f0000)) |
	    (_mm256_slli_epi32(v, 24) & _mm256_set1_epi32(0x3f000000));
	/* Compute each digit's index into `offsets`: 0 for A-Z, 1 for a-z, and
	 * 2 to 13 for 0-9, '+' and '/'. */
	kind = _mm256_sub_epi8(_mm256_subs_epu8(v, EACH(51)),
			       _mm256_cmpgt_epi8(v, EACH(25)));
	_mm256_storeu_si256(
		(void *)out,
		_mm256_add_epi8(v, _mm256_shuffle_epi8(offsets, kind)));
}

AVX2 void decode_block(const char *in, uint8_t *out)
{
	const __m256i offsets =
		TABLE(0, 0, 62 - '+', 52 - '0', -'A', -'A', 26 - 'a', 26 - 'a',
		      0, 0, 0, 0, 0, 0, 0, 0);
	const __m256i pack =
		TABLE(2, 1, 0, 6, 5, 4, 10, 9, 8, 14, 13, 12, -1, -1, -1, -1);
	__m256i v = _mm256_loadu_si256((const void *)in);

	v = _mm256_add_epi8(v, _mm256_shuffle_epi8(offsets, high_nibbles(v)));
	/* '/' shares its high nibble with '+', and so came out as 66. Clamp it
	 * to 63. */
	v = _mm256_min_epu8(v, EACH(63));
	v = _mm256_maddubs_epi16(v, _mm256_set1_epi16(1 << 8 | 1 << 6));
	v = _mm256_madd_epi16(v, _mm256_set1_epi32(1 << 16 | 1 << 12));
	v = _mm256_permutevar8x32_epi32(
		_mm256_shuffle_epi8(v, pack),
		_mm256_setr_epi32(0, 1, 2, 4, 5, 6, 3, 7));
	_mm_storeu_si128((void *)out, _mm256_castsi256_si128(v));
	_mm_storel_epi64((void *)(out + 16), _mm256_extracti128_si256(v, 1));
}

/* Encodes groups of 3 bytes as 4 digits each. Returns how many groups it has
 * encoded: all, or 0 if there are fewer than 8. */
AVX2 size_t encode_groups(const uint8_t *in, size_t groups, char *out)
{
	if (groups < 8)
		return 0;
	for (size_t i = 0; i < groups - 8; i += 8)
		encode_block(in + 3 * i, out + 4 * i);
	encode_block(in + 3 * (groups - 8), out + 4 * (groups - 8));
	return groups;
}

AVX2 size_t decode_groups(const char *in, size_t groups, uint8_t *out)
{
	uint8_t last[24]; /* decoded first, because `out` may be `in` */

	if (groups < 8)
		return 0;
	decode_block(in + 4 * (groups - 8), last);
	for (size_t i = 0; i < groups - 8; i += 8)
		decode_block(in + 4 * i, out + 3 * i);
	memcpy(out + 3 * (groups - 8), last, sizeof last);
	return groups;
}

/* Counts the leading base64 digits, in whole blocks of 32 characters. Each
 * nibble maps to a mask of classes, and a character is a digit if its two masks
 * overlap. The classes are 1: + and /; 2: 0 to 9; 4: A to O in either case; 8:
 * P to Z in either case. */
AVX2 size_t count_digits(const char *text, size_t n)
{
	const __m256i by_low = TABLE(10, 14, 14, 14, 14, 14, 14, 14, 14, 14, 12,
				     5, 4, 4, 4, 5);
	const __m256i by_high =
		TABLE(0, 0, 1, 2, 4, 8, 4, 8, 0, 0, 0, 0, 0, 0, 0, 0);
	size_t i = 0;

	for (; n - i >= 32; i += 32) {
		__m256i v = _mm256_loadu_si256((const void *)(text + i));
		__m256i classes = _mm256_shuffle_epi8(by_low, v) &
				  _mm256_shuffle_epi8(by_high, high_nibbles(v));
		int others = _mm256_movemask_epi8(
			_mm256_cmpeq_epi8(classes, EACH(0)));

		if (others != 0)
			return i + (size_t)__builtin_ctz((unsigned)others);
	}
	return i;
}

#else
#define VECTORIZED(call) 0
#endif

#endif
