/* Tests that fail on purpose. tests/system/project/test_explanations.py
 * compiles this file and reads the output. */
#include "test.h"

#include <signal.h>

#include "base/crypto.h"
#include "source_names.h"

/* main.c calls this. The real one would need most of src/base. */
enum err crypto_init(void)
{
	return ERR_OK;
}

static const struct {
	const char *name;
	int legs;
} animals[] = {
	{ "bird, \"}\"", 2 }, /* flies */
	/* barks */
	{ "dog",
	  /* if all is well */ 4 },
	{ "ant", 6 },
};
static const int sizes[] = { 10, 20, 30 };

TEST(negative)
{
	int balance = -3;

	assert_int_equal(balance, 40 + 2);
}

TEST(huge)
{
	assert_int_not_equal(UINT64_MAX, ~0ull);
}

TEST(error_code)
{
	enum err result = ERR_NO_ROUTE;

	assert_int_equal(result, ERR_OK);
}

TEST(range)
{
	int age = 17, limit = 65;

	assert_in_range(age, 18, limit);
}

TEST(order)
{
	double share = 0.1;
	int debt = -1;

	assert_compare(share, <, debt);
}

TEST(real)
{
	double share = 0.25;

	assert_float_equal(share, 0.5, 0.1);
}

TEST(truth)
{
	assert_false(sizes[0] == 10);
}

TEST(pointer)
{
	assert_non_null(strchr("abc", 'x'));
}

TEST(refusal)
{
	const char *reason = "too long";

	assert_null(reason);
}

TEST(string)
{
	const char *line = "a\tb\n";

	assert_string_equal(line, "a\tc");
}

TEST(no_string)
{
	const char *line = NULL;

	assert_string_equal(line, "a");
}

TEST(part)
{
	const char *line = "all is well";

	assert_contains(line, "error");
}

TEST(bytes)
{
	static char zeros[5000], others[5000];

	others[4999] = (char)200;
	assert_memory_equal(zeros, others, sizeof zeros);
}

static void check_size(int size)
{
	assert_int_not_equal(size, 20);
}

/* The second size is wrong. */
TEST(helper)
{
	check_size(sizes[1]);
}

TEST(nested_rows)
{
	EACH_NAMED_ROW (i, animals)
		EACH_ROW (k, sizes)
			if (animals[i].legs == 4 && sizes[k] == 30)
				fail_msg("too %s", "big");
}

static int own_teardown(void **state)
{
	(void)state;
	fputs("own teardown\n", stderr);
	return 0;
}

TEST_WITH(crash_in_a_row, NULL, own_teardown)
{
	EACH_ROW (i, animals)
		raise(SIGSEGV);
}

static void return_from_a_row(void)
{
	EACH_ROW (i, sizes)
		return;
}

TEST(after_the_rows)
{
	EACH_ROW (i, sizes)
		continue;
	EACH_ROW (i, sizes)
		break;
	return_from_a_row();
	fail();
}

TEST(rows_out_of_order)
{
	static const int shuffled[] = { [1] = 7, [0] = 8 };

	EACH_ROW (i, shuffled)
		assert_int_equal(shuffled[i], 7);
}

struct point {
	int x, y;
};

enum shape { DOT, LINE = 4, /* closed */ RING };

#define ORIGIN_AND_ONE { { 0, 0 } }, 1

struct drawing {
	enum shape shape;
	void (*draw)(int, int);
	struct point ends[2];
	int width, height; /* in pixels */
};

/* All are black. */
static const struct drawing drawings[] = {
	/* thin ones */
	{ DOT, NULL, ORIGIN_AND_ONE, 2 }, /* tiny */
	{ LINE, NULL, { { 1, 2 }, { .y = 4 } }, .height = 5 },
};

TEST(named_fields)
{
	EACH_ROW (i, drawings)
		assert_int_equal(i * RING, drawings[i].shape);
}

TEST(macro_for_two_fields)
{
	EACH_ROW (i, drawings)
		fail();
}

TEST(type_in_a_header)
{
	static const struct declared rows[] = { { "n", NULL, 1, NULL } };

	EACH_ROW (i, rows)
		fail();
}

TEST(enum_constant)
{
	enum shape shape = DOT;

	assert_int_equal(shape, RING);
}

TEST(raw_bytes)
{
	fail_msg("%s", "a\xed\xa0");
}

TEST(passes_and_evaluates_once)
{
	const char *text = "aaaaaaaa", *at = text;
	int n = 0;

	assert_int_equal(n++, 0);
	assert_int_not_equal(n++, 0);
	assert_in_range(n++, -1, 2);
	assert_compare(n++, >=, 3);
	assert_true(n++);
	assert_float_equal(n++, 5, 0);
	assert_int_equal(n, 6);
	assert_non_null(at++);
	assert_string_not_equal(at++, "");
	assert_memory_equal(at++, text, 2);
	assert_contains(at++, "a");
	assert_not_contains(at++, "b");
	assert_ptr_equal(at, text + 5);
}

/* Each assertion can fail, and on each side if it has two. */
#define MUST_FAIL(name, assertion) \
	TEST(must_fail_##name)     \
	{                          \
		assertion;         \
	}                          \
	_Static_assert(1, "takes a semicolon")

MUST_FAIL(truth, assert_true(sizes[0] == 0));
MUST_FAIL(other_pointer, assert_ptr_equal(sizes, sizes + 1));
MUST_FAIL(same_pointer, assert_ptr_not_equal(sizes, &sizes[0]));
MUST_FAIL(same_string, assert_string_not_equal(animals[2].name, "ant"));
MUST_FAIL(same_bytes, assert_memory_not_equal(animals[2].name, "any", 2));
MUST_FAIL(unwanted_part, assert_not_contains(animals[2].name, "nt"));
MUST_FAIL(above_a_range, assert_in_range(sizes[1], 10, 19));
MUST_FAIL(above_a_range_around_0, assert_in_range(2, -1, 1));
MUST_FAIL(below_a_range_around_0, assert_in_range(-2, -1, 1));
MUST_FAIL(real_too_large, assert_float_equal(0.75, 0.5, 0.1));
MUST_FAIL(less, assert_compare(sizes[0], <, 10));
MUST_FAIL(at_most, assert_compare(sizes[0], <=, 9));
MUST_FAIL(greater, assert_compare(sizes[0], >, 10));
MUST_FAIL(at_least, assert_compare(sizes[0], >=, 11));
MUST_FAIL(equal, assert_compare(sizes[0], ==, 11));
MUST_FAIL(unequal, assert_compare(sizes[0], !=, 10));

/* The last test, because it ends the program. */
TEST(abort_in_a_row)
{
	EACH_ROW (i, sizes)
		if (i == 2)
			abort();
}
