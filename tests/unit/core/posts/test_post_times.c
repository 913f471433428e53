/* When piped lines have arrived, and which dates they get. */
#include "core/posts/post_times.h"

#include "test.h"

static void expect_take(struct post_arrivals *a, size_t asked, size_t bytes,
			int64_t ms)
{
	struct post_arrival part = post_arrivals_consume(a, asked);

	assert_int_equal(part.bytes, bytes);
	assert_int_equal(part.ms, ms);
}

TEST(unread_bytes_keep_the_time_of_their_arrival)
{
	struct post_arrivals a = { 0 };

	post_arrivals_record(&a, 5, 1000);
	post_arrivals_record(&a, 5, 1100);
	post_arrivals_record(&a, 12, 1200);
	assert_int_equal(post_arrivals_partial_bytes(&a), 0);
	expect_take(&a, 2, 2, 1000);
	assert_int_equal(post_arrivals_partial_bytes(&a), 3);
	post_arrivals_record(&a, 11, 1400);
	expect_take(&a, 100, 3, 1000);
	assert_int_equal(post_arrivals_partial_bytes(&a), 0);
	expect_take(&a, 100, 7, 1200);
	expect_take(&a, 100, 1, 1400);
	assert_int_equal(a.unread, 0);
	buf_free(&a.list);
}

TEST(writes_without_a_pause_are_one_arrival_for_up_to_25_ms)
{
	struct post_arrivals a = { 0 };

	post_arrivals_record(&a, 1, 1000);
	expect_take(&a, 100, 1, 1000);
	for (size_t i = 1; i <= 13; i++)
		post_arrivals_record(&a, i, 1000 + 2 * (int64_t)i);
	post_arrivals_record(&a, 14, 1029);
	expect_take(&a, 100, 12, 1000);
	expect_take(&a, 100, 1, 1026);
	expect_take(&a, 100, 1, 1029);
	buf_free(&a.list);
}

TEST(a_call_waits_briefly_for_a_growing_arrival)
{
	struct post_arrivals a = { 0 };

	post_arrivals_record(&a, 1, 1000);
	assert_int_equal(post_arrivals_flush_time_ms(&a, 1500), 1500);
	assert_int_equal(post_arrivals_flush_time_ms(&a, 1000), 1003);
	assert_int_equal(post_arrivals_flush_time_ms(&a, 976), 1001);
}

TEST(bytes_that_another_reader_took_lend_their_time_to_no_others)
{
	struct post_arrivals a = { 0 };

	post_arrivals_record(&a, 5, 1000);
	post_arrivals_record(&a, 10, 1200);
	post_arrivals_record(&a, 2, 1300);
	post_arrivals_record(&a, 6, 1400);
	expect_take(&a, 100, 2, 1200);
	expect_take(&a, 100, 4, 1400);
	buf_free(&a.list);
}

TEST(a_reader_that_always_lags_needs_no_growing_list)
{
	struct post_arrivals a = { 0 };

	for (int64_t i = 1; i <= 1000; i++) {
		post_arrivals_record(&a, a.unread + 1, 10 * i);
		if (i > 3)
			expect_take(&a, 100, 1, 10 * (i - 3));
	}
	assert_in_range(a.list.len / sizeof a.latest, 2, 8);
	buf_free(&a.list);
}

TEST(lines_of_one_time_form_a_group)
{
	struct post_times t = { 0 };
	struct buf value = { 0 };

	post_times_add(&t, 700);
	post_times_add(&t, 700);
	post_times_add(&t, 5000000000);
	post_times_write(&t, 5000000009, &value);
	assert_string_equal(buf_said(&value), "5000000009,2:700,1:5000000000");
	assert_int_equal(post_times_count(buf_said(&value)), 3);
	buf_free(&value);
	buf_free(&t.text);
}

TEST(a_malformed_value_has_no_lines)
{
	static const char *const rows[] = {
		"",
		"9",
		"9,",
		",1:5",
		"9,1",
		"9,1:",
		"9,:5",
		"9,1:5,",
		"9,1:-5",
		"-9,1:5",
		"9,1:5 ",
		"9,1:5.0",
		"9,0:5,1:5",
		"9,4294967297:5",
		"9,1:9223372036854775807",
		"99999999999999999999,1:5",
		"9,65535:5,65535:5,1:5",
	};

	EACH_ROW (i, rows)
		if (post_times_count(rows[i]) != 0)
			fail_msg("%s is taken", rows[i]);
}

/* The daemon's monotonic clock shows 1000, and its date is 9000. */
TEST(a_post_is_dated_after_the_last_one_but_never_after_now)
{
	static const struct {
		const char *what, *times;
		int64_t last_ms, dates[3];
	} rows[] = {
		{ "a sensor",
		  "990,1:500,1:700,1:900",
		  0,
		  { 8500, 8700, 8900 } },
		{ "a list", "990,2:500,1:900", 8499, { 8500, 8500, 8900 } },
		{ "no times", NULL, 8000, { 9000, 9000, 9000 } },
		{ "no times, a date set back",
		  NULL,
		  9999,
		  { 9000, 9000, 9000 } },
		{ "the rest of a list",
		  "990,3:500",
		  8500,
		  { 8501, 8501, 8501 } },
		{ "a second poster",
		  "990,1:5,1:9,1:900",
		  8600,
		  { 8601, 8602, 8900 } },
		{ "a post just now",
		  "990,1:5,1:7,1:9",
		  8998,
		  { 8999, 9000, 9000 } },
		{ "a date set back",
		  "990,2:5,1:9",
		  INT64_MAX,
		  { 9000, 9000, 9000 } },
		{ "a clock ahead",
		  "7000,2:6500,1:6900",
		  0,
		  { 8500, 8500, 8900 } },
		{ "falling times", "990,1:700,2:500", 0, { 8700, 8701, 8701 } },
		{ "the future", "990,1:500,2:5000", 0, { 8500, 9000, 9000 } },
		{ "before 1970", "2000000000000000000,3:0", 0, { 1, 1, 1 } },
	};

	EACH_ROW (i, rows) {
		struct post_timestamps d = { 1000, 9000,
					     .last_wall_ms = rows[i].last_ms };

		post_timestamps_begin(&d, rows[i].times);
		for (size_t k = 0; k < COUNT_OF(rows[i].dates); k++) {
			int64_t ms = post_timestamps_next(&d);

			if (ms != rows[i].dates[k])
				fail_msg("%s: post %zu has %lld", rows[i].what,
					 k, (long long)ms);
		}
	}
}
