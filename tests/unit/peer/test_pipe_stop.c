#include "peer/stdio/pipe_stop.h"

#include "test.h"

TEST(a_call_uses_up_at_most_250_ms_of_the_time_to_flush)
{
	static const struct {
		const char *name;
		int64_t end_ms, now_ms, left_ms;
	} rows[] = {
		{ "a usual call", 1500, 1020, 480 },
		{ "a wait for the daemon", 1500, 9000, 250 },
		{ "a signal early in the wait", 3750, 9000, 500 },
		{ "a signal at the end of the wait", 9740, 9000, 740 },
		{ "the time was nearly over", 1040, 9000, -210 },
	};

	EACH_NAMED_ROW (i, rows) {
		int64_t end_ms = pipe_flush_end_after_call(rows[i].end_ms, 1000,
							   rows[i].now_ms);

		assert_int_equal(end_ms - rows[i].now_ms, rows[i].left_ms);
	}
}
