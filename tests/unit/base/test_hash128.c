#include "base/hash128.h"

#include "base/rng.h"
#include "test.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

TEST(the_path_for_this_processor_agrees_with_plain_xxh3)
{
	static uint8_t data[2500];
	struct hash128_secret secret;
	struct rng rng;

	rng_init(&rng, 1);
	for (size_t i = 0; i < COUNT_OF(secret.words); i++)
		secret.words[i] = rng_u64(&rng);
	for (size_t i = 0; i < sizeof data; i++)
		data[i] = (uint8_t)rng_u64(&rng);
	for (size_t n = 0; n < sizeof data; n += 7) {
		const uint8_t *at = data + sizeof data - n;
		struct hash128 got = hash128_of(&secret, at, n);
		XXH128_hash_t expected =
			XXH3_128bits_withSecret(at, n, &secret, sizeof secret);

		assert_true(got.low == expected.low64 &&
			    got.high == expected.high64);
	}
}
