#include "core/values/table/doubts.h"

#include "owners.h"
#include "scarce.h"

static struct doubts d;

static int teardown(void **state)
{
	(void)state;
	doubts_clear(&d);
	d.ends = 0;
	return 0;
}

#define DOUBTS_TEST(name) TEST_WITH(name, NULL, teardown)

static bool has(const char *key)
{
	return doubts_contain(&d, text_of(key));
}

DOUBTS_TEST(a_doubt_concerns_only_its_key_until_all_end)
{
	assert_false(doubts_exist(&d));
	assert_false(has(OWNED "ab"));
	doubts_add(&d, text_of(OWNED "ab"));
	doubts_add(&d, text_of(OWNED "ab"));
	doubts_add(&d, text_of("file~" OWNED "c"));
	assert_int_equal(d.count, 2);
	assert_true(has(OWNED "ab"));
	assert_true(has("file~" OWNED "c"));
	assert_false(has(OWNED "a"));
	assert_false(has(OWNED "abc"));
	assert_false(has(OWNED "c"));
	doubts_clear(&d);
	assert_false(doubts_exist(&d));
	assert_false(has(OWNED "ab"));
	assert_int_equal(d.ends, 1);
}

DOUBTS_TEST(a_list_is_in_doubt_if_it_would_show_such_a_key)
{
	doubts_add(&d, text_of("file~" OWNED "a"));
	assert_false(doubts_match(&d, ""));
	assert_false(doubts_match(&d, OWNED ">"));
	assert_true(doubts_match(&d, "file~" OWNED ">"));
	doubts_add(&d, text_of(OWNED "a"));
	assert_true(doubts_match(&d, ""));
	assert_true(doubts_match(&d, "b " OWNED "*"));
	assert_false(doubts_match(&d, OWNED "b"));
	assert_false(doubts_match(&d, "b.>"));
	doubts_add_all(&d);
	assert_true(doubts_match(&d, OWNED "b"));
	assert_false(doubts_match(&d, "b.>"));
}

DOUBTS_TEST(beyond_the_limit_all_owned_keys_are_in_doubt)
{
	char key[TOPIC_MAX + 1];
	struct doubts copy = { 0 };
	size_t bytes;

	for (unsigned i = 0; !d.all; i++) {
		assert_false(has(OWNED "other"));
		assert_in_range(i, 0, DOUBTS_MAX_BYTES / 200);
		(void)snprintf(key, sizeof key, OWNED "%0200u", i);
		doubts_add(&d, text_of(key));
	}
	bytes = d.lines.len;
	assert_in_range(bytes, DOUBTS_MAX_BYTES - 256, DOUBTS_MAX_BYTES);
	assert_true(has(OWNED "other"));
	assert_false(has("other"));
	doubts_add(&d, text_of(OWNED "other"));
	doubts_add_all(&d);
	assert_int_equal(d.lines.len, bytes);
	doubts_restore(&copy, (struct plain_text){ d.lines.data, bytes });
	assert_true(copy.all);
	assert_int_equal(copy.count, d.count);
	doubts_clear(&copy);
}

DOUBTS_TEST(without_memory_all_owned_keys_are_in_doubt)
{
	for (long n = 0; n < 2; n++) {
		scarce_after(n, true);
		doubts_add(&d, text_of(OWNED "a"));
		assert_int_not_equal(scarce_end(), 0);
		assert_true(has(OWNED "a"));
		assert_true(has(OWNED "b"));
		doubts_clear(&d);
	}
}

DOUBTS_TEST(the_line_for_all_keys_is_added_after_a_failed_allocation)
{
	scarce_after(0, false);
	doubts_add(&d, text_of(OWNED "a"));
	assert_int_equal(scarce_end(), 1);
	assert_string_equal(buf_said(&d.lines), ">\n");
}

DOUBTS_TEST(a_damaged_line_stands_for_all_keys_and_an_unfinished_one_for_none)
{
	static const struct {
		const char *lines;
		size_t count;
		bool all;
	} rows[] = {
		{ "", 0, false },
		{ OWNED "a\n" OWNED "b\n" OWNED "a\n", 2, false },
		{ OWNED "a\n" OWNED "b", 1, false },
		{ OWNED "a\n>\n", 1, true },
		{ "\n", 0, true },
		{ "ordinary\n", 0, true },
		{ OWNED "a b\n", 0, true },
		{ OWNED "\x01\n" OWNED "a\n", 0, true },
	};

	EACH_ROW (i, rows) {
		doubts_restore(&d, text_of(rows[i].lines));
		assert_int_equal(d.count, rows[i].count);
		assert_int_equal(has(OWNED "other"), rows[i].all);
		assert_int_equal(has(OWNED "a"), i > 0);
		doubts_clear(&d);
	}
}
