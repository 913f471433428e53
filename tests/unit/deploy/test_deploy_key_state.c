#include "deploy/pure/key_state.h"

#include "test.h"

TEST(what_refresh_makes_of_the_answers)
{
	static const struct {
		size_t accepted, refused;
		bool answered, has_excluded;
		enum network_key_state state;
	} rows[] = {
		{ 1, 0, true, false, KEY_CURRENT },
		{ 2, 1, true, false, KEY_CURRENT },
		{ 1, 1, true, true, KEY_CURRENT },
		{ 1, 1, true, false, KEY_REFUSED },
		{ 1, 2, true, true, KEY_REFUSED },
		{ 0, 1, true, true, KEY_REFUSED },
		{ 0, 1, false, false, KEY_REFUSED },
		{ 0, 0, false, false, KEY_UNCONFIRMED },
		{ 0, 0, true, false, KEY_UNCONFIRMED },
		{ 1, 0, false, true, KEY_UNCONFIRMED },
	};

	EACH_ROW (i, rows)
		assert_int_equal(key_state_of(rows[i].accepted, rows[i].refused,
					      rows[i].answered,
					      rows[i].has_excluded),
				 rows[i].state);
}
