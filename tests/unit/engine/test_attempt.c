#include "engine/hooks/attempt.h"

#include "test.h"

TEST(pauses_double_up_to_30_s_and_end_at_the_limit)
{
	static const int64_t seconds[] = { 1, 1, 2, 4, 8, 16, 30, 30, 8, 0 };
	int64_t spent_ms = 0;

	EACH_ROW (i, seconds) {
		assert_int_equal(attempt_pause_ms(spent_ms, 100000, false),
				 seconds[i] * 1000);
		spent_ms += seconds[i] * 1000;
	}
}

TEST(a_short_limit_allows_one_retry_and_a_passed_one_none)
{
	assert_int_equal(attempt_pause_ms(0, 10, false), 10);
	assert_int_equal(attempt_pause_ms(11, 10, false), 0);
	assert_int_equal(attempt_pause_ms(5000, 0, false), 0);
}

TEST(a_deferred_run_is_repeated_for_ten_minutes_unless_a_limit_is_set)
{
	assert_int_equal(attempt_pause_ms(599000, 0, true), 1000);
	assert_int_equal(attempt_pause_ms(600000, 0, true), 0);
	assert_int_equal(attempt_pause_ms(11, 10, true), 0);
}

TEST(each_retry_gives_way_for_30_s_at_most)
{
	int64_t turn_ms = 0;

	for (int64_t due_ms = 1000; due_ms < 200000; due_ms += 45000) {
		assert_true(attempt_gives_way(&turn_ms, true, due_ms));
		assert_true(attempt_gives_way(&turn_ms, true, due_ms + 29999));
		assert_false(attempt_gives_way(&turn_ms, true, due_ms + 30000));
	}
}

TEST(a_retry_runs_once_nobody_waits_and_the_next_gives_way_anew)
{
	int64_t turn_ms = 0;

	assert_true(attempt_gives_way(&turn_ms, true, 1000));
	assert_false(attempt_gives_way(&turn_ms, false, 2000));
	assert_true(attempt_gives_way(&turn_ms, true, 60000));
}
