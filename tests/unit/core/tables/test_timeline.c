#include "core/tables/timeline.h"

#include "scarce.h"
#include "test.h"

#include "base/rng.h"

TEST(stamp_counts_only_after_its_time)
{
	struct timeline t = { 0 };

	assert_int_equal(timeline_newest_stamp(&t).seq, 0);
	timeline_add(&t, (struct stamp){ 9, 200 });
	timeline_add(&t, (struct stamp){ 5, -100 });
	assert_int_equal(timeline_last_seq_before(&t, -100), 0);
	assert_int_equal(timeline_last_seq_before(&t, 200), 5);
	assert_int_equal(timeline_last_seq_before(&t, 201), 9);
	timeline_free(&t);
}

/* Adds random stamps at so many distinct times, and compares with a table. */
static void check_merge(struct rng *rng, unsigned times)
{
	struct timeline t = { 0 };
	uint64_t best[200] = { 0 };

	for (int n = 0; n < 300; n++) {
		uint64_t ms = rng_below(rng, times);
		uint64_t seq = 1 + 2 * ms + rng_below(rng, 8);

		timeline_add(&t, (struct stamp){ seq, (int64_t)ms });
		for (; ms < times && best[ms] < seq; ms++)
			best[ms] = seq;
		for (unsigned i = 0; i < times; i++)
			assert_in_range(timeline_last_seq_before(&t, i + 1),
					times <= STAMPS_MAX ? best[i] : 0,
					best[i]);
		assert_int_equal(timeline_newest_stamp(&t).seq,
				 best[times - 1]);
		assert_in_range(t.n, 1, STAMPS_MAX);
		for (size_t i = 1; i < t.n; i++) {
			assert_compare(t.v[i - 1].seq, <, t.v[i].seq);
			assert_compare(t.v[i - 1].ms, <, t.v[i].ms);
		}
	}
	timeline_free(&t);
}

TEST(merge_is_exact_until_thinned_and_never_makes_a_message_older)
{
	struct rng rng;

	rng_init(&rng, 1);
	for (int i = 0; i < 10; i++) {
		check_merge(&rng, STAMPS_MAX);
		check_merge(&rng, 200);
	}
}

TEST(error_of_thinning_is_proportional_to_age)
{
	const int64_t end = 100000;
	struct timeline t = { 0 };

	for (int64_t ms = 1; ms <= end; ms++)
		timeline_add(&t, (struct stamp){ (uint64_t)ms, ms });
	for (int64_t age = 0; age < end; age++)
		assert_in_range(end - (int64_t)timeline_last_seq_before(
					      &t, end - age + 1),
				age, 2 * age + 1);
	timeline_free(&t);
}

TEST(newest_stamp_is_kept_without_memory)
{
	struct timeline t = { 0 };

	timeline_add(&t, (struct stamp){ 1, 10 });
	scarce_after(0, true);
	timeline_add(&t, (struct stamp){ 2, 20 });
	assert_int_equal(scarce_end(), 1);
	assert_int_equal(timeline_newest_stamp(&t).seq, 2);
	timeline_free(&t);
}
