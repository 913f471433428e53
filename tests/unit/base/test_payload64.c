#include "payload64_oracle.h"

#include "base/rng.h"

static uint8_t sample[400];

static void draw_sample(uint64_t seed)
{
	struct rng rng;

	rng_init(&rng, seed);
	for (size_t i = 0; i < sizeof sample; i++)
		sample[i] = (uint8_t)rng_u64(&rng);
}

TEST(random_bytes_of_every_length_agree_with_libsodium)
{
	for (uint64_t seed = 0; seed < 5 * sizeof sample; seed++) {
		draw_sample(seed);
		check_encoding64(sample, seed % sizeof sample);
	}
}

TEST(every_character_in_every_place_agrees_with_libsodium)
{
	draw_sample(1);
	for (size_t bytes = 46; bytes <= 49; bytes++) {
		size_t n = base64_size(bytes);
		char text[80];

		for (size_t at = 0; at < n; at++) {
			base64_encode(sample, bytes, text);
			assert_int_equal(check_decoding64(text, at),
					 at % 4 == 0);
			for (unsigned c = 0; c < 256; c++) {
				text[at] = (char)c;
				(void)check_decoding64(text, n);
			}
		}
	}
}
