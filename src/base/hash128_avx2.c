/* xxHash chooses its instructions at compile time, so the Makefile compiles
 * this copy with -mavx2. Large messages then take less than half the time. */
#include "base/hash128.h"

#ifdef __x86_64__

#define XXH_INLINE_ALL
#include <xxhash.h>

__attribute__((flatten)) struct hash128
hash128_avx2(const struct hash128_secret *secret, const void *data, size_t n)
{
	XXH128_hash_t h =
		XXH3_128bits_withSecret(data, n, secret, sizeof *secret);

	return (struct hash128){ h.low64, h.high64 };
}

#endif
