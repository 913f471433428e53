#include "core/posts/post_window.h"

#include "test.h"

#include <sys/param.h>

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

/* --- splitting the window --- */

/* Returns a window that has the given limit after the answer t, unless the line
 * is clear. */
static struct post_window window_after(size_t limit, struct post_trip t,
				       bool is_shared)
{
	int64_t span_ms = t.rtt_ms + 250;
	struct post_window w = { .limit = limit,
				 .is_shared = is_shared,
				 .is_tested = true };

	post_window_adapt(
		&w,
		(size_t)howmany((int64_t)(limit - 1024) * t.took_ms, span_ms),
		t);
	return w;
}

TEST(a_saturated_line_gets_a_further_batch_for_each_200_ms_of_its_round_trip)
{
	static const struct {
		const char *name;
		size_t limit;
		struct post_trip trip;
		size_t batch;
	} rows[] = {
		{ "near", 60000, { 260, 10, 100 }, 60000 },
		{ "no round trip", 60000, { 250, 0, 100 }, 60000 },
		{ "distant", 60000, { 261, 11, 100 }, 30000 },
		{ "200 ms", 60000, { 460, 210, 100 }, 30000 },
		{ "over 200 ms", 60000, { 461, 211, 100 }, 20000 },
		{ "satellite", 70000, { 1450, 1200, 100 }, 10000 },
		{ "fast", 500000, { 400, 150, 100 }, 65536 },
		/* No split makes a batch smaller than 6 KiB. */
		{ "tiny", 3000, { 800, 550, 100 }, 3000 },
		{ "too small", 12287, { 800, 550, 100 }, 12287 },
		{ "two batches", 12288, { 800, 550, 100 }, 6144 },
		{ "three batches", 18432, { 800, 550, 100 }, 6144 },
		/* After a late answer, 12 KiB is the least. */
		{ "nearly late", 24576, { 999, 550, 100 }, 6144 },
		{ "late", 24576, { 1000, 550, 100 }, 12288 },
		{ "late and small", 24575, { 1000, 550, 100 }, 24575 },
		{ "nearly far later", 60000, { 1599, 550, 100 }, 15000 },
		{ "far later", 60000, { 1600, 550, 100 }, 60000 },
	};

	EACH_NAMED_ROW (i, rows) {
		struct post_window w =
			window_after(rows[i].limit, rows[i].trip, false);

		assert_int_equal(w.limit, rows[i].limit);
		assert_int_equal(post_window_batch_bytes(&w), rows[i].batch);
	}
}

static const struct post_trip SATURATED = { 800, 550, 100 };

TEST(a_clear_line_ends_the_split)
{
	struct post_window w = window_after(40000, SATURATED, false);

	assert_int_equal(post_window_batch_bytes(&w), 10000);
	post_window_adapt(&w, 100, (struct post_trip){ 800, 550, 99 });
	assert_int_equal(post_window_batch_bytes(&w), 40000);
}

TEST(the_delay_of_other_traffic_causes_no_split)
{
	struct post_window w = { .limit = 40000, .foreign_ms = 100 };

	post_window_adapt(&w, 100, SATURATED);
	assert_int_equal(post_window_batch_bytes(&w), 40000);
}

TEST(an_ignored_delay_lengthens_only_a_known_round_trip)
{
	struct post_window w = { .limit = 40000, .foreign_ms = 100 };
	struct post_trip unknown = { .took_ms = 800 };

	assert_int_equal(post_window_route_ms(&w, SATURATED), 650);
	assert_int_equal(post_window_route_ms(&w, unknown), 0);
}

TEST(another_backlog_prevents_the_split)
{
	struct post_window w = window_after(40000, SATURATED, true);

	assert_int_equal(post_window_batch_bytes(&w), 40000);
}

TEST(a_reset_ends_the_split)
{
	struct post_window w = window_after(40000, SATURATED, false);

	post_window_reset(&w);
	assert_int_equal(post_window_batch_bytes(&w), 40000);
}

TEST(a_split_window_is_open_while_half_of_its_smaller_batch_fits)
{
	struct post_window w = window_after(40000, SATURATED, false);

	post_window_add(&w,
			(struct post_flight){ .newest = 9, .bytes = 35000 });
	assert_true(post_window_is_open(&w));
	post_window_add(&w, (struct post_flight){ .newest = 9, .bytes = 1 });
	assert_false(post_window_is_open(&w));
}

/* A line with a deep buffer, on a virtual clock. */
struct thin_line {
	int64_t bytes_per_ms, rtt_ms;
	/* A delay beyond rtt_ms, which TCP reports as queueing. */
	int64_t extra_ms;
	int64_t now_ms, free_ms; /* it has sent everything at free_ms */
	int redials;
	int64_t busy_ms, longest_queue_ms;
	int64_t sent_ms[POST_FLIGHTS_MAX]; /* when each flight has left it */
};

static void send_over_line(struct thin_line *l, struct post_window *w)
{
	size_t bytes = post_window_batch_bytes(w);
	int64_t ms = (int64_t)bytes / l->bytes_per_ms;

	l->free_ms = MAX(l->free_ms, l->now_ms) + ms;
	l->sent_ms[(w->oldest + w->count) % POST_FLIGHTS_MAX] = l->free_ms;
	l->busy_ms += ms;
	l->longest_queue_ms = MAX(l->longest_queue_ms, l->free_ms - l->now_ms);
	post_window_add(w, (struct post_flight){ l->now_ms, .newest = 1,
						 .bytes = bytes });
}

/* A new connection takes the whole delay for its round trip. */
static void redial(struct thin_line *l, struct post_window *w)
{
	l->rtt_ms += l->extra_ms;
	l->extra_ms = 0;
	l->now_ms += 8 * l->rtt_ms;
	l->redials++;
	post_window_reset(w);
}

static void send_backlog_until(struct thin_line *l, struct post_window *w,
			       int64_t end_ms)
{
	while (l->now_ms < end_ms) {
		struct post_flight f;
		int64_t sent_ms;

		while (w->count == 0 || post_window_is_open(w))
			send_over_line(l, w);
		sent_ms = l->sent_ms[w->oldest] + l->extra_ms;
		f = post_window_take_oldest(w);
		l->now_ms = MAX(l->now_ms, sent_ms + l->rtt_ms);
		post_window_adapt(w, f.unanswered,
				  (struct post_trip){ l->now_ms - f.began_ms,
						      l->rtt_ms,
						      sent_ms - f.began_ms });
		if (w->must_redial && w->count == 0)
			redial(l, w);
	}
}

TEST(a_backlog_keeps_a_thin_line_busy_and_its_queue_short)
{
	static const struct {
		int64_t bytes_per_ms, rtt_ms;
	} rows[] = {
		{ 250, 150 }, { 125, 300 }, { 64, 150 },
		{ 64, 600 },  { 64, 1200 },
	};

	EACH_ROW (i, rows) {
		struct post_window w = { .limit = POST_WINDOW_FIRST };
		struct thin_line l = { .bytes_per_ms = rows[i].bytes_per_ms,
				       .rtt_ms = rows[i].rtt_ms };

		send_backlog_until(&l, &w, 30000);
		l.busy_ms = l.longest_queue_ms = 0;
		send_backlog_until(&l, &w, 130000);
		assert_compare(l.busy_ms, >, 90000);
		assert_compare(l.longest_queue_ms, <, 600);
	}
}

/* --- a route that grows longer --- */

/* Returns the percentage of 10 s in which the backlog keeps the line busy. */
static int64_t busy_percent(struct thin_line *l, struct post_window *w)
{
	l->busy_ms = l->longest_queue_ms = 0;
	send_backlog_until(l, w, l->now_ms + 10000);
	return l->busy_ms / 100;
}

/* BBR keeps the old connection slow, whatever the window allows. */
TEST(a_longer_route_gets_one_new_connection_and_a_shorter_one_none)
{
	static const int64_t rows[] = { 250, 500, 5000 };

	EACH_ROW (i, rows) {
		struct post_window w = { .limit = POST_WINDOW_FIRST };
		struct thin_line l = { .bytes_per_ms = rows[i], .rtt_ms = 10 };

		send_backlog_until(&l, &w, 5000);
		l.extra_ms = 590;
		send_backlog_until(&l, &w, 17000);
		assert_int_equal(l.redials, 1);
		send_backlog_until(&l, &w, 35000);
		assert_compare(busy_percent(&l, &w), >, 80);
		assert_compare(l.longest_queue_ms, <, 600);
		l.rtt_ms = 10;
		send_backlog_until(&l, &w, l.now_ms + 5000);
		assert_compare(busy_percent(&l, &w), >, 80);
		assert_compare(l.longest_queue_ms, <, 600);
		assert_int_equal(l.redials, 1);
	}
}

/* With a first limit of 0, the backlog already fills the shorter route. */
static void check_longer_route(struct thin_line l, size_t first_limit,
			       int64_t extra_ms)
{
	struct post_window w = { .limit = first_limit };

	if (first_limit == 0) {
		w.limit = POST_WINDOW_FIRST;
		send_backlog_until(&l, &w, 20000);
	}
	l.extra_ms = extra_ms;
	send_backlog_until(&l, &w, l.now_ms + 30000);
	assert_compare(busy_percent(&l, &w), >=, 50);
	assert_compare(l.redials, <=, 1);
}

TEST(a_backlog_fills_half_of_any_longer_route_within_30_s)
{
	static const int64_t rates[] = { 400, 500, 1250, 5000 };
	static const int64_t rtts[] = { 1, 10, 40, 150, 300, 600 };
	static const size_t limits[] = { 0, 1024, 8192, 30000, 65536 };

	EACH_ROW (i, rates)
		EACH_ROW (j, rtts) {
			struct thin_line l = { .bytes_per_ms = rates[i],
					       .rtt_ms = rtts[j] };

			for (int64_t ms = 300; rtts[j] + ms <= 900; ms += 25)
				EACH_ROW (k, limits)
					check_longer_route(l, limits[k], ms);
		}
}

TEST(a_post_that_cannot_be_halved_does_not_hold_the_window_down)
{
	struct post_window w = { .limit = POST_WINDOW_FIRST };
	struct post_trip t = { 300, 150, 150 };

	post_window_adapt(&w, 6000, t);
	assert_int_equal(w.limit, 3000);
	post_window_adapt(&w, 6000, t);
	assert_int_equal(w.limit, 9024);
}

TEST(a_new_connection_is_tested_again_unless_it_shares_the_link)
{
	struct post_window lone = { .limit = 8192, .is_tested = true }, shared;
	struct post_trip t = { 300, 150, 150 };

	post_window_reset(&lone);
	shared = lone;
	shared.is_shared = true;
	post_window_adapt(&lone, 6000, t);
	post_window_adapt(&shared, 6000, t);
	assert_int_equal(lone.limit, 3000);
	assert_int_equal(shared.limit, 9024);
}

TEST(answers_that_overlap_do_not_make_a_delay_last_longer)
{
	struct post_window w = { .limit = 65536,
				 .count = 9,
				 .foreign_ms = 590 };
	struct post_trip t = { 600, 10, 590 };

	for (int i = 0; i < 80; i++) /* ten in each round trip, so 4.8 s */
		post_window_adapt(&w, 65536, t);
	assert_false(w.must_redial);
	for (int i = 0; i < 10; i++)
		post_window_adapt(&w, 65536, t);
	assert_true(w.must_redial);
}

TEST(a_window_empties_before_its_connection_is_replaced)
{
	struct post_window w = { .limit = 100000 };

	post_window_add(&w, (struct post_flight){ .newest = 9, .bytes = 1 });
	assert_true(post_window_is_open(&w));
	w.must_redial = true;
	assert_false(post_window_is_open(&w));
}

TEST(a_queue_on_the_line_is_not_taken_for_a_longer_route)
{
	static const struct {
		const char *name;
		int64_t bytes_per_ms, extra_ms, for_ms;
		bool has_rival;
	} rows[] = {
		{ "its own, on a thin line", 8, 0, 300000, false },
		{ "its own, on a fast line", 500, 0, 300000, false },
		{ "beside an upload on a thin line", 32, 590, 300000, false },
		{ "longer than any route", 5000, 1500, 300000, false },
		{ "of a rival", 5000, 590, 300000, true },
		{ "that does not last", 5000, 590, 5000, false },
	};

	EACH_NAMED_ROW (i, rows) {
		struct post_window w = { .limit = POST_WINDOW_FIRST,
					 .has_rival = rows[i].has_rival };
		struct thin_line l = { .bytes_per_ms = rows[i].bytes_per_ms,
				       .rtt_ms = 10,
				       .extra_ms = rows[i].extra_ms };

		send_backlog_until(&l, &w, rows[i].for_ms);
		assert_int_equal(l.redials, 0);
	}
}
