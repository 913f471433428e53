/* XXH3 once more, compiled for AVX2: xxHash chooses its instructions when it is
 * compiled. */
#include "base/hash128.h"

#ifdef __x86_64__
#include <immintrin.h>

#ifdef __clang__
#pragma clang attribute push(__attribute__((target("avx2"))), \
			     apply_to = function)
#else
#pragma GCC target("avx2")
#endif

#define XXH_INLINE_ALL
#define XXH_VECTOR XXH_AVX2
#include <xxhash.h>

struct hash128 hash128_avx2(const struct hash128_secret *secret,
			    const void *data, size_t n)
{
	XXH128_hash_t h =
		XXH3_128bits_withSecret(data, n, secret, sizeof *secret);

	return (struct hash128){ h.low64, h.high64 };
}

#ifdef __clang__
#pragma clang attribute pop
#endif
#endif
