#include "core/posts/post_plan.h"

#include "test.h"

TEST(only_a_failure_of_the_handler_or_the_line_shrinks_the_batches)
{
	static const struct {
		struct post_size before, after;
		enum post_outcome outcome;
		bool was_quick;
	} rows[] = {
		{ { 4000, false }, { 9024, false }, POST_ANSWERED, true },
		{ { 0, false }, { 1024, false }, POST_ANSWERED, true },
		{ { 40000, false }, { 65536, false }, POST_ANSWERED, true },
		{ { 4000, false }, { 4000, false }, POST_ANSWERED, false },
		{ { 4000, true }, { 4000, false }, POST_ANSWERED, true },
		{ { 4000, false }, { 1000, true }, POST_FAULT, true },
		{ { 4000, false }, { 1000, true }, POST_TIMEOUT, false },
		{ { 4000, false }, { 1000, true }, POST_CUT_OFF, true },
		{ { 4000, false }, { 1000, true }, POST_REFUSED, true },
		{ { 4000, true }, { 4000, true }, POST_FAULT, true },
		{ { 4000, false }, { 4000, false }, POST_BUSY, true },
		{ { 4000, false }, { 4000, false }, POST_ABSENT, true },
		{ { 4000, false }, { 4000, false }, POST_NAMESAKES, true },
		{ { 4000, true }, { 4000, true }, POST_ABSENT, true },
	};

	EACH_ROW (i, rows) {
		struct post_size s = post_next_batch_size(
			rows[i].before, rows[i].outcome, rows[i].was_quick);

		assert_int_equal(s.room, rows[i].after.room);
		assert_int_equal(s.offers_one, rows[i].after.offers_one);
	}
}

TEST(new_neighbors_end_a_pause_ever_more_rarely)
{
	struct post_attempt a = { .had_posts = true, .failed = true };
	struct post_pace p = { .send_ms = INT64_MAX, .retry_ms = 40000 };
	int woken = 0;

	for (a.ended_ms = 1000; a.ended_ms <= 200000; a.ended_ms += 1000) {
		p = post_retry_on_new_link(p, a.ended_ms);
		woken += p.send_ms == a.ended_ms;
		p = post_schedule_next_attempt(p, a);
	}
	assert_int_equal(woken, 10);
	a.failed = false;
	p = post_schedule_next_attempt(p, a);
	assert_int_equal(post_retry_on_new_link(p, 201000).send_ms, 201000);
}

TEST(batches_are_paced_and_retries_back_off)
{
	static const struct {
		int64_t retry_ms;
		bool had_posts, failed, left_backlog;
		struct post_pace next;
	} rows[] = {
		{ 900, true, false, false, { 4100, 3600100, .retry_ms = 0 } },
		{ 0, true, false, true, { 0, 3600100, .retry_ms = 0 } },
		{ 0, false, false, false, { 0, 3600100, .retry_ms = 0 } },
		{ 0, true, true, true, { 750, 750, .retry_ms = 500 } },
		{ 1000, true, true, true, { 2500, 2500, .retry_ms = 2000 } },
		{ 40000,
		  true,
		  true,
		  true,
		  { 40500, 40500, .retry_ms = 40000 } },
		{ 40000, false, true, false, { 0, 61000, .retry_ms = 60500 } },
		{ 1800000,
		  false,
		  true,
		  false,
		  { 0, 1800500, .retry_ms = 1800000 } },
	};

	EACH_ROW (i, rows) {
		struct post_pace p = post_schedule_next_attempt(
			(struct post_pace){ .retry_ms = rows[i].retry_ms },
			(struct post_attempt){ 100, 200, rows[i].had_posts,
					       rows[i].failed,
					       rows[i].left_backlog, 300 });

		assert_memory_equal(&p, &rows[i].next, sizeof p);
	}
}

/* The run 7 has the posts 11 to 20, of which 15 are handled. */
TEST(a_sender_continues_at_the_mark)
{
	static const struct {
		struct post_mark mark, own;
		long long run, seq;
	} rows[] = {
		{ { 18, 7, 1 }, { 18, 7, 1 }, 7, 18 },
		{ { 12, 7, 1 },
		  { 12, 7, 1 },
		  7,
		  12 },                               /* a restored collector */
		{ { 0, 7, 0 }, { 0, 0, 0 }, 7, 10 },  /* a replaced one */
		{ { 4, 7, 1 }, { 10, 0, 0 }, 7, 10 }, /* no longer kept */
		{ { 25, 7, 1 }, { 20, 7, 2 }, 8, POST_FORK }, /* a snapshot */
		{ { 25, 7, 1 }, { 25, 8, 1 }, 8, POST_FORK }, /* and posts */
		{ { 18, 7, 1 }, { 16, 7, 2 }, 8, 18 }, /* lost to damage */
		{ { 25, 7, 1 }, { 20, 7, 1 }, 7, POST_FORK },
		{ { 18, 7, 1 }, { 18, 7, 2 }, 8, POST_FORK },
		{ { 15, 7, 1 }, { 15, 7, 2 }, 7, 15 },
	};

	EACH_ROW (i, rows) {
		struct post_resume_input f = { rows[i].mark, rows[i].own,
					       11,           20,
					       15,           rows[i].run };

		assert_int_equal(post_resume_seq(&f), rows[i].seq);
	}
}

TEST(a_mark_beyond_a_run_without_waiting_posts_changes_nothing)
{
	struct post_resume_input f = {
		{ 25, 7, 1 }, { 25, 8, 1 }, 11, 20, 20, 8
	};

	assert_int_equal(post_resume_seq(&f), 20);
}

TEST(queues_share_half_of_the_limit_for_handled_posts)
{
	static const struct {
		struct post_space space;
		long long excess;
	} rows[] = {
		{ { 3200, 1, 0, 1600, 0, false }, 0 },
		{ { 3200, 1, 0, 1601, 0, false }, 101 },
		{ { 3200, 1, 1000, 700, 0, false }, 200 },
		{ { 3200, 1, 3000, 700, 0, false }, 700 },
		{ { 3200, 1, 3000, 0, 0, false }, 0 },
		{ { 3200, 4, 0, 1500, 100, false }, 0 },
		{ { 3200, 4, 0, 1500, 400, false }, 325 },
		{ { 3200, 4, 0, 400, 1500, false }, 0 },
		{ { 1 << 26, 1, 0, 1 << 26, 0, true }, 65536 },
		{ { 1 << 26, 1, 0, 65535, 0, true }, 0 },
	};

	EACH_ROW (i, rows)
		assert_int_equal(post_bytes_to_trim(&rows[i].space),
				 rows[i].excess);
}

TEST(busy_is_no_failure_and_absent_is_no_fault)
{
	static const struct {
		const char *cause;
		enum post_outcome last;
		bool is_full, disk_fails, is_failure, is_fault;
	} rows[] = {
		{ "", POST_ANSWERED, false, false, false, false },
		{ "busy", POST_BUSY, false, false, false, false },
		{ "absent", POST_ABSENT, false, false, true, false },
		{ "absent", POST_CUT_OFF, false, false, true, false },
		{ "refused", POST_NAMESAKES, false, false, true, true },
		{ "refused", POST_REFUSED, false, false, true, true },
		{ "failed", POST_FAULT, false, false, true, true },
		{ "failed", POST_TIMEOUT, false, false, true, true },
		{ "full", POST_ABSENT, true, false, true, true },
		{ "disk", POST_ANSWERED, true, true, true, true },
	};

	EACH_ROW (i, rows) {
		const char *cause = post_wait_cause(
			rows[i].last, rows[i].is_full, rows[i].disk_fails);

		assert_string_equal(cause, rows[i].cause);
		assert_int_equal(post_cause_is_failure(cause),
				 rows[i].is_failure);
		assert_int_equal(post_cause_is_fault(cause), rows[i].is_fault);
	}
}
