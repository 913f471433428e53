#include "engine/hooks/attempt.h"

#include "test.h"

TEST(pauses_double_up_to_30_s_and_end_at_the_limit)
{
	static const int64_t seconds[] = { 1, 1, 2, 4, 8, 16, 30, 30, 8, 0 };
	int64_t spent_ms = 0;

	EACH_ROW (i, seconds) {
		assert_int_equal(attempt_pause_ms(spent_ms, 100000),
				 seconds[i] * 1000);
		spent_ms += seconds[i] * 1000;
	}
}

TEST(a_short_limit_allows_one_retry_and_a_passed_one_none)
{
	assert_int_equal(attempt_pause_ms(0, 10), 10);
	assert_int_equal(attempt_pause_ms(11, 10), 0);
	assert_int_equal(attempt_pause_ms(5000, 0), 0);
}
