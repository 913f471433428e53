/* How a request to slow down spreads, ends, and paces the publishers. */
#include "core/consumer/slowdown.h"

#include "test.h"

#define NOW 5000

TEST(a_request_is_limited_and_shortens_no_other)
{
	static const struct {
		uint64_t ms;
		int64_t lasts_ms;
	} rows[] = { { 0, 200 },   { 199, 200 },       { 201, 201 },
		     { 401, 400 }, { INT64_MAX, 400 }, { UINT64_MAX, 400 } };

	EACH_ROW (i, rows) {
		struct slowdown s = { .until_ms = NOW + 200 };

		slowdown_request(&s, rows[i].ms, NOW);
		assert_int_equal(s.until_ms - NOW, rows[i].lasts_ms);
	}
}

TEST(a_flood_of_requests_is_passed_on_ten_times_a_second)
{
	struct slowdown s = { 0 };
	int64_t told_ms = 0;

	assert_int_equal(slowdown_pass_on(&s, &told_ms, NOW), 0);
	for (int64_t ms = 0; ms < 1000; ms++) {
		slowdown_request(&s, UINT64_MAX, NOW + ms);
		assert_int_equal(slowdown_pass_on(&s, &told_ms, NOW + ms),
				 ms % 100 == 0 ? 375 : 0);
	}
}

/* Two publishers bring each other new messages. On a long line, each request
 * ends later than the one that caused it. */
TEST(a_request_dies_out_between_publishers_at_any_distance)
{
	static const int64_t delays_ms[] = { 0, 24, 25, 26, 100, 1000 };

	EACH_ROW (i, delays_ms) {
		struct slowdown s[2] = { 0 };
		int64_t told_ms[2] = { 0 }, now_ms = NOW;
		uint64_t ms = SLOWDOWN_MS;

		for (int hop = 0; ms != 0; hop++, now_ms += delays_ms[i]) {
			assert_compare(hop, <, 16);
			slowdown_request(&s[hop % 2], ms, now_ms);
			ms = slowdown_pass_on(&s[hop % 2], &told_ms[hop % 2],
					      now_ms);
		}
	}
}

TEST(publishers_share_four_megabytes_a_second_in_pieces_of_any_size)
{
	static const uint64_t sizes[] = { 100, 4000, 50000, 1000000 };

	EACH_ROW (i, sizes) {
		struct slowdown s = { 0 };
		int64_t now_ms = NOW;

		for (uint64_t sent = 0; sent < 4000000; sent += sizes[i]) {
			slowdown_request(&s, SLOWDOWN_MS, now_ms);
			slowdown_charge(&s, sizes[i], now_ms);
			now_ms = s.paced_us / 1000;
		}
		assert_int_equal(now_ms - NOW, 1000);
	}
}

TEST(a_publisher_waits_only_while_the_request_lasts)
{
	struct slowdown s = { 0 };

	slowdown_charge(&s, 100000000, NOW);
	assert_compare(s.paced_us / 1000, <=, NOW);
	slowdown_request(&s, 300, NOW);
	slowdown_charge(&s, 4000, NOW);
	assert_int_equal(s.paced_us / 1000, NOW + 1);
	slowdown_charge(&s, 100000000, NOW);
	assert_int_equal(s.paced_us / 1000, NOW + 300);
}
