#include "scarce.h"
#include "test.h"

#include "core/tables/retired.h"

static struct identity id_of(uint64_t number)
{
	return (struct identity){ .addr = { .family = ADDR_V4, .port = 1 },
				  .incarnation = number + 1 };
}

static void add(struct retired *t, uint64_t number, uint64_t last)
{
	struct identity id = id_of(number);

	retired_add(t, &id, last, number % 2 == 0);
}

static uint64_t last_of(const struct retired *t, uint64_t number)
{
	struct identity id = id_of(number);
	bool unsigned_taken = false;
	uint64_t last = retired_last(t, &id, &unsigned_taken);

	if (last > 0)
		assert_int_equal(unsigned_taken, number % 2 == 0);
	return last;
}

/* Adds a million runs; a run that was not added is never reported as known. */
TEST(the_last_393216_runs_are_known_whatever_their_number)
{
	enum { RUNS = 1000000, KNOWN = RETIRED_CELLS / 4 * 3 };
	struct retired t;

	retired_init(&t, 42);
	for (uint64_t i = 0; i < RUNS; i++) {
		assert_int_equal(last_of(&t, i), 0);
		add(&t, i, i + 1);
		if (i >= KNOWN && i % 1000 == 0)
			assert_int_equal(last_of(&t, i - KNOWN), i - KNOWN + 1);
	}
	for (uint64_t i = RUNS - KNOWN; i < RUNS; i++)
		assert_int_equal(last_of(&t, i), i + 1);
	assert_int_equal(last_of(&t, 0), 0);
	retired_free(&t);
}

TEST(a_run_that_went_again_is_known_by_its_later_end)
{
	static const uint64_t newest = (UINT64_C(1) << 53) - 1;
	struct retired t;

	retired_init(&t, 42);
	add(&t, 1, 5);
	add(&t, 1, newest);
	assert_int_equal(last_of(&t, 1), newest);
	for (uint64_t i = 2; i < RETIRED_CELLS; i++)
		add(&t, i, 1); /* so it is in the old table */
	add(&t, 1, 7);
	assert_int_equal(last_of(&t, 1), 7);
	add(&t, 0, 0); /* none of its messages had arrived */
	assert_int_equal(last_of(&t, 0), 0);
	retired_free(&t);
}

TEST(without_memory_for_a_table_the_other_one_stays)
{
	struct retired t;

	retired_init(&t, 42);
	scarce_after(0, false);
	add(&t, 1, 5);
	assert_int_equal(scarce_end(), 1);
	assert_int_equal(last_of(&t, 1), 0);
	for (uint64_t i = 0; i < RETIRED_CELLS / 4 * 3; i++)
		add(&t, i, 1);
	scarce_after(0, false);
	add(&t, RETIRED_CELLS, 5);
	assert_int_equal(scarce_end(), 1);
	assert_int_equal(last_of(&t, 3), 1);
	add(&t, RETIRED_CELLS, 5);
	assert_int_equal(last_of(&t, RETIRED_CELLS), 5);
	retired_free(&t);
}
