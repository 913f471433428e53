/* Tests when replaced values are erased from the log of values.db. */
#include "engine/values/scrub.h"

#include "test.h"

#define START_MS 5000

/* Syncs as told on an idle disk. Returns the time until the log is emptied. */
static int64_t delay_ms(struct scrub *s, int64_t sync_ms, int *syncs)
{
	int64_t now_ms = START_MS, again_ms;

	for (*syncs = 0; (again_ms = scrub_postpone(s, sync_ms, now_ms)) != 0;
	     ++*syncs) {
		assert_compare(again_ms, >=, now_ms);
		now_ms = again_ms + sync_ms;
	}
	return now_ms - START_MS;
}

TEST(a_healthy_disk_erases_after_each_sync)
{
	struct scrub s = { 0 };

	assert_int_equal(scrub_postpone(&s, 0, START_MS), 0);
	assert_int_equal(scrub_postpone(&s, 0, START_MS + 1000), 0);
}

TEST(one_slow_sync_is_repeated_at_once)
{
	struct scrub s = { 0 };

	for (int64_t now_ms = START_MS; now_ms < 30000; now_ms += 10000) {
		assert_int_equal(scrub_postpone(&s, 8000, now_ms), now_ms);
		assert_int_equal(scrub_postpone(&s, 0, now_ms + 5), 0);
	}
}

TEST(a_slow_disk_erases_late_and_after_few_syncs)
{
	struct scrub s = { 0 };
	int syncs;

	assert_in_range(delay_ms(&s, 2000, &syncs), 120000, 122000);
	assert_in_range(syncs, 2, 7);
	assert_in_range(delay_ms(&s, 30000, &syncs), 600000, 630000);
}
