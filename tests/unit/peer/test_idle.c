#include "peer/stdio/idle.h"

#include "test.h"

TEST(verdict_at_the_timeout)
{
	static const struct {
		bool linked, heard, fetching;
		enum idle_verdict plain, counting;
	} rows[] = {
		{ false, false, false, IDLE_ALONE, IDLE_ALONE },
		{ false, true, false, IDLE_DONE, IDLE_TOO_FEW },
		{ true, false, false, IDLE_DONE, IDLE_TOO_FEW },
		{ true, true, false, IDLE_DONE, IDLE_TOO_FEW },
		{ false, false, true, IDLE_CUT_OFF, IDLE_CUT_OFF },
		{ false, true, true, IDLE_CUT_OFF, IDLE_CUT_OFF },
		{ true, false, true, IDLE_RESTART, IDLE_RESTART },
		{ true, true, true, IDLE_RESTART, IDLE_RESTART },
	};

	for (size_t i = 0; i < COUNT_OF(rows); i++)
		for (int counts = 0; counts < 2; counts++)
			assert_int_equal(
				idle_judge(rows[i].linked, rows[i].heard,
					   rows[i].fetching, counts),
				counts ? rows[i].counting : rows[i].plain);
}
