/* Numbers of up to eight bytes, the most significant first. Pure. */
#ifndef BASE_BIG_ENDIAN_H
#define BASE_BIG_ENDIAN_H

#include <stddef.h>
#include <stdint.h>

static inline uint64_t big_endian(const uint8_t *at, size_t n)
{
	uint64_t v = 0;

/* Unrolling lets the compiler turn the loop into a single load. */
#pragma GCC unroll 8
	for (size_t i = 0; i < n; i++)
		v = v << 8 | at[i];
	return v;
}

static inline void big_endian_write(uint8_t *at, size_t n, uint64_t v)
{
#pragma GCC unroll 8
	for (size_t i = n; i-- > 0; v >>= 8)
		at[i] = (uint8_t)v;
}

#endif
