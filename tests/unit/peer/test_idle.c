#include "peer/stdio/idle.h"

#include "test.h"

TEST(verdict_at_the_timeout)
{
	static const struct {
		bool linked, heard, fetching, stalled;
		enum idle_verdict plain, counting;
	} rows[] = {
		{ false, false, false, false, IDLE_ALONE, IDLE_ALONE },
		{ false, true, false, false, IDLE_DONE, IDLE_TOO_FEW },
		{ true, false, false, false, IDLE_DONE, IDLE_TOO_FEW },
		{ true, true, false, false, IDLE_DONE, IDLE_TOO_FEW },
		{ true, true, false, true, IDLE_DONE, IDLE_TOO_FEW },
		{ false, false, true, false, IDLE_ALONE, IDLE_ALONE },
		{ false, true, true, false, IDLE_CUT_OFF, IDLE_TOO_FEW },
		{ true, false, true, true, IDLE_CUT_OFF, IDLE_TOO_FEW },
		{ true, true, true, true, IDLE_CUT_OFF, IDLE_TOO_FEW },
		{ true, false, true, false, IDLE_EXTEND, IDLE_EXTEND },
		{ true, true, true, false, IDLE_EXTEND, IDLE_EXTEND },
	};

	EACH_ROW (i, rows)
		for (int counts = 0; counts < 2; counts++)
			assert_int_equal(
				idle_decide_timeout(rows[i].linked,
						    rows[i].heard,
						    rows[i].fetching,
						    rows[i].stalled, counts),
				counts ? rows[i].counting : rows[i].plain);
}
