#include "base/rng.h"

#include "test.h"

TEST(draws_the_published_numbers)
{
	/* SplitMix64 from 1234567, as listed by the reference program. */
	static const uint64_t expected[] = {
		6457827717110365317u,  3203168211198807973u,
		9817491932198370423u,  4593380528125082431u,
		16408922859458223821u,
	};
	struct rng r;

	rng_init(&r, 1234567);
	for (size_t i = 0; i < COUNT_OF(expected); i++)
		assert_true(rng_u64(&r) == expected[i]);
}

TEST(draws_every_number_below_a_limit_as_often)
{
	/* Without rejection the lowest third of this range would come up twice
	 * as often as the others. */
	const uint64_t third = UINT64_C(1) << 62;
	int hits[10] = { 0 }, low = 0;
	struct rng r;

	rng_init(&r, 1);
	for (int i = 0; i < 100000; i++) {
		uint64_t draw = rng_below(&r, 10);

		assert_true(draw < 10);
		hits[draw]++;
		low += rng_below(&r, 3 * third) < third;
	}
	for (int i = 0; i < 10; i++)
		assert_in_range(hits[i], 9500, 10500);
	assert_in_range(low, 32500, 34000);
	assert_true(rng_below(&r, 1) == 0);
}

TEST(draws_both_ends_of_a_range)
{
	int64_t least = INT64_MAX, most = 0;
	bool drawn[5] = { false };
	struct rng r;

	rng_init(&r, 3);
	for (int i = 0; i < 10000; i++) {
		int64_t draw = rng_between(&r, -2, 2);
		int64_t near = rng_jitter(&r, 1000, 50);

		assert_in_range(draw + 2, 0, 4);
		drawn[draw + 2] = true;
		least = near < least ? near : least;
		most = near > most ? near : most;
	}
	for (int i = 0; i < 5; i++)
		assert_true(drawn[i]);
	assert_in_range(least, 500, 510);
	assert_in_range(most, 1490, 1500);
	assert_true(rng_between(&r, 5, 5) == 5);
	assert_true(rng_jitter(&r, 1000, 0) == 1000);
	assert_true(rng_jitter(&r, 0, 50) == 0);
	assert_true(rng_jitter(&r, 1, 50) == 1);
}
