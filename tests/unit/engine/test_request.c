/* The decision behind the exit status of --query and --confirm. */
#include "engine/query/request.h"

#include "test.h"

static const struct row {
	uint64_t expect; /* 0: not given */
	size_t asked, ok;
	bool met, met_if_partial;
} table[] = {
	{ 0, 0, 0, false, false }, { 0, 1, 1, true, false },
	{ 0, 3, 3, true, false },  { 0, 3, 2, false, false },
	{ 1, 0, 0, false, false }, { 1, 1, 1, true, true },
	{ 3, 2, 2, false, false }, { 3, 3, 3, true, true },
	{ 3, 4, 4, true, true },   { 3, 4, 3, false, false },
};

TEST(only_a_met_expect_excuses_a_partial_list)
{
	EACH_ROW (i, table) {
		const struct row *r = &table[i];
		struct request q = { .expect = r->expect };

		assert_int_equal(
			request_has_succeeded(&q, r->asked, r->ok, false),
			r->met);
		assert_int_equal(
			request_has_succeeded(&q, r->asked, r->ok, true),
			r->met_if_partial);
	}
}
