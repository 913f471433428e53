#include "core/posts/post_window.h"

#include "test.h"

TEST(the_limit_is_what_the_line_answers_in_time)
{
	static const struct {
		size_t limit, unanswered;
		struct post_trip trip;
		size_t next;
	} rows[] = {
		/* It grows at most fourfold. */
		{ 8192, 8000, { 0, 75, 0 }, 33024 },
		{ 16000000, 16000000, { 1, 875, 0 }, 64001024 },
		/* A clear line has a second round trip. */
		{ 100000, 100000, { 200, 150, 99 }, 276024 },
		{ 100000, 100000, { 200, 150, 100 }, 201024 },
		/* A small batch in time says nothing. */
		{ 500000, 300, { 400, 150, 100 }, 500000 },
		/* A full line shrinks it, also below one batch. */
		{ 500000, 500000, { 800, 150, 650 }, 251024 },
		{ 8192, 8000, { 1600, 150, 900 }, 3024 },
		{ 8192, 0, { 60000, 150, 900 }, 1024 },
		/* A slow handler gets one full batch. */
		{ 8192, 8000, { 5000, 5, 5 }, 16000 },
		{ 8192, 8000, { 5000, 5, 4 }, 65536 },
		{ 60000, 60000, { 5000, 0, 0 }, 65536 },
		{ 500000, 500000, { 5000, 0, 0 }, 65536 },
		{ 40000, 300, { 5000, 0, 0 }, 40000 },
	};

	EACH_ROW (i, rows)
		assert_int_equal(post_window_limit(rows[i].limit,
						   rows[i].unanswered,
						   rows[i].trip),
				 rows[i].next);
}

TEST(it_shrinks_for_good_only_if_that_reduces_the_delay)
{
	static const struct {
		int64_t bytes_per_ms, foreign_ms, handler_ms;
		size_t first, least, most;
		bool has_rival;
	} rows[] = {
		{ 10000, 210, 1000, 1300, 65536, 65536, true },
		{ 10000, 660, 0, 65536, 65536, 65536, true },
		{ 10000, 360, 0, 65536, 65536, 65536, true },
		{ 10000, 2000, 0, 65536, 1024, 2048, true },
		{ 10000, 2000, 0, 65536, 65536, 65536, false },
		{ 10000, 5000, 0, 65536, 1024, 2048, false },
		{ 16, 0, 0, 65536, 4000, 6000, false },
		{ 2, 0, 0, 65536, 1024, 4096, false },
	};

	EACH_ROW (i, rows) {
		struct post_window w = { rows[i].first,
					 .has_rival = rows[i].has_rival };

		for (int round = 0; round < 12; round++) {
			int64_t ms = rows[i].foreign_ms +
				     (int64_t)w.limit / rows[i].bytes_per_ms;
			struct post_trip t = { 40 + ms + rows[i].handler_ms, 40,
					       ms };

			post_window_adapt(&w, w.limit, t);
		}
		assert_in_range(w.limit, rows[i].least, rows[i].most);
		post_window_adapt(&w, 100, (struct post_trip){ 40, 40, 0 });
		assert_int_equal(w.foreign_ms, 0);
	}
}

TEST(a_batch_goes_ahead_if_posts_wait_and_half_of_it_fits)
{
	static const struct {
		size_t limit, bytes;
		long long newest;
		bool is_open;
	} rows[] = {
		{ 8192, 4096, 6, true },   { 8192, 4097, 6, false },
		{ 98304, 65536, 6, true }, { 98303, 65536, 6, false },
		{ 8192, 100, 5, false },   { 8192, 0, 6, false },
	};

	EACH_ROW (i, rows) {
		struct post_window w = { .limit = rows[i].limit };

		post_window_add(&w,
				(struct post_flight){ .last.seq = 5,
						      .newest = rows[i].newest,
						      .bytes = rows[i].bytes });
		assert_int_equal(post_window_is_open(&w), rows[i].is_open);
	}
}

TEST(flights_are_bounded_and_end_in_order)
{
	struct post_window w = { .limit = 1000000 };
	struct post_flight next = { .newest = 9999, .bytes = 10 }, oldest;

	for (int seq = 1; seq <= 600; seq++) {
		do {
			next.last.seq++;
			post_window_add(&w, next);
		} while (post_window_is_open(&w));
		assert_int_equal(post_window_latest(&w)->last.seq, seq + 255);
		oldest = post_window_take_oldest(&w);
		assert_int_equal(oldest.last.seq, seq);
		assert_int_equal(oldest.unanswered,
				 seq < 256 ? 10 * seq : 2560);
	}
	post_window_reset(&w);
	assert_int_equal(w.count + w.unanswered, 0);
	assert_int_equal(w.limit, POST_LINES_MAX);
	w.limit = 2000;
	post_window_reset(&w);
	assert_int_equal(w.limit, 2000);
}
