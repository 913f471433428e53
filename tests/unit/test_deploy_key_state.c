#include "deploy/pure/key_state.h"

#include "test.h"

TEST(what_refresh_makes_of_the_answers)
{
	static const struct {
		size_t accepted, refused;
		bool answered;
		enum key_state state;
	} rows[] = {
		{ 1, 0, true, KEY_CURRENT },
		{ 1, 1, true, KEY_CURRENT },
		{ 1, 2, true, KEY_REFUSED },
		{ 0, 1, true, KEY_REFUSED },
		{ 0, 1, false, KEY_REFUSED },
		{ 0, 0, false, KEY_UNCONFIRMED },
		{ 0, 0, true, KEY_UNCONFIRMED },
		{ 1, 0, false, KEY_UNCONFIRMED },
	};

	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		if (key_state_of(rows[i].accepted, rows[i].refused,
				 rows[i].answered) != rows[i].state)
			fail_msg("row %zu", i);
}
