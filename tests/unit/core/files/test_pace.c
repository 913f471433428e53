/* How much a connection may have outstanding (R29). */
#include "core/files/pace.h"

#include "test.h"

static uint32_t fill(struct pace *p, int64_t now_ms)
{
	for (uint32_t n; (n = pace_next_request_size(p, now_ms)) > 0;)
		pace_record_request(p, now_ms, n);
	return (uint32_t)p->outstanding;
}

TEST(the_window_is_what_was_recently_delivered)
{
	const uint32_t rows[][4] = {
		/* round trip, bytes, their age, window */
		{ 0, 0, 0, 2048 },           { 0, 65536, 400, 65536 },
		{ 0, 65536, 600, 2048 },     { 600, 65536, 1500, 65536 },
		{ 9000, 65536, 2600, 2048 }, { 0, 1 << 30, 0, 4 << 20 },
	};

	EACH_ROW (i, rows) {
		struct pace p = pace_from_rtt(rows[i][0]);

		pace_record_request(&p, 0, rows[i][1]);
		pace_record_delivery(&p, 0, rows[i][1]);
		assert_int_equal(fill(&p, rows[i][2]), rows[i][3]);
	}
}

TEST(a_prompt_first_block_widens_the_window_once)
{
	const uint32_t rows[][3] = {
		/* round trip, time for the block, window */
		{ 600, 610, 16384 }, { 600, 728, 2048 }, { 600, 128, 2048 },
		{ 100, 100, 8192 },  { 1, 1, 2048 },
	};

	EACH_ROW (i, rows) {
		struct pace p = pace_from_rtt(rows[i][0]);

		pace_record_delivery(&p, rows[i][1], fill(&p, 0));
		assert_int_equal(fill(&p, rows[i][1]), rows[i][2]);
		pace_record_delivery(&p, 1000, rows[i][2]);
		pace_record_delivery(&p, 9000 + rows[i][0], fill(&p, 9000));
		assert_int_equal(fill(&p, 9000 + rows[i][0]), BLOCK_BYTES);
	}
}

TEST(a_first_answer_of_more_than_a_block_widens_it_too)
{
	struct pace p = pace_from_rtt(400);

	pace_record_request(&p, 0, 2 * BLOCK_BYTES);
	pace_record_delivery(&p, 400, 2 * BLOCK_BYTES);
	assert_compare(fill(&p, 400), >=, 16384);
}

TEST(a_late_answer_causes_a_bounded_pause)
{
	struct pace p = pace_from_rtt(150); /* a period of 800 ms */

	pace_record_delivery(&p, 900, fill(&p, 0));
	assert_int_equal(fill(&p, 1299), 0);
	assert_int_equal(fill(&p, 1300), BLOCK_BYTES);
	pace_record_delivery(&p, 60000, BLOCK_BYTES);
	assert_int_equal(p.resume_ms, 65000);
}

TEST(an_uplink_is_fast_from_64_kib_a_second)
{
	struct uplink_speed l = { 0 };

	uplink_speed_add(&l, 1000, 65535);
	uplink_speed_add(&l, 2100, 65535);
	assert_false(uplink_is_fast(&l, 2100));
	uplink_speed_add(&l, 2500, 1);
	assert_true(uplink_is_fast(&l, 2500));
	assert_false(uplink_is_fast(&l, 5500));
}

TEST(a_distant_taker_is_measured_later)
{
	struct send_progress t = { 1000, 95000 };

	assert_int_equal(receiver_bytes_per_second(t, 3999, 0), 0);
	assert_int_equal(receiver_bytes_per_second(t, 4000, 0), 31666);
	assert_int_equal(receiver_bytes_per_second(t, 10499, 650), 0);
	assert_int_equal(receiver_bytes_per_second(t, 10500, 650), 10000);
	assert_int_equal(
		receiver_bytes_per_second((struct send_progress){ 0 }, 3000, 0),
		1);
}

TEST(a_taker_is_not_slow_if_it_is_nearly_done_or_files_rate_limits_it)
{
	struct send_progress t = { .bytes = 5000 };

	assert_true(receiver_is_slow(t, 1000, 15001, 0));
	assert_false(receiver_is_slow(t, 0, 15001, 0));
	assert_false(receiver_is_slow(t, 1000, 15000, 0));
	assert_true(receiver_is_slow(t, 1000, 15001, 2001));
	assert_false(receiver_is_slow(t, 1000, 15001, 2000));
}

TEST(a_queue_on_a_slow_uplink_shortens_the_window)
{
	const uint32_t rows[][4] = {
		/* delivered bytes, time for an answer, fast uplink, window */
		{ 12288, 160, 0, 12288 }, { 12288, 300, 0, 4096 },
		{ 12288, 300, 1, 12288 }, { 2048, 300, 0, 2048 },
		{ 40960, 300, 0, 12288 },
	};

	EACH_ROW (i, rows) {
		struct pace p = pace_from_rtt(150);

		pace_record_request(&p, 0, rows[i][0]);
		pace_record_delivery(&p, 0, rows[i][0]);
		pace_note_delay(&p, rows[i][1], rows[i][2]);
		assert_int_equal(fill(&p, 0), rows[i][3]);
	}
}
