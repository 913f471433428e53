/* The decisions about posted files. */
#include "core/posts/post_transfer.h"

#include "test.h"

#define GIB (1ULL << 30)
#define SIZE 5000

static const struct post_flight middle = { .file_size = SIZE, .lacking = 1000 };
static const struct post_flight end = { .file_size = SIZE };

TEST(a_piece_begins_where_the_collector_lacks_bytes)
{
	static const struct {
		long long size, lacking;
		size_t room;
		long long offset;
		size_t bytes;
	} rows[] = {
		{ 0, 0, 8192, 0, 0 },
		{ 5000, 0, 8192, 0, 5000 },
		{ 5000, 3000, 2000, 2000, 2000 },
		{ 5000, 1, 8192, 4999, 1 },
		/* After a failure, the window has no room. */
		{ 5000, 0, 0, 0, 1024 },
		/* A collector cannot ask for bytes before the file. */
		{ 5000, INT64_MAX, 8192, 0, 5000 },
		{ 5LL << 32, 1LL << 32, SIZE_MAX, 4LL << 32, POST_PIECE_MAX },
	};

	EACH_ROW (i, rows) {
		struct post_piece p = post_next_piece(
			rows[i].size, rows[i].lacking, rows[i].room);

		assert_int_equal(p.offset, rows[i].offset);
		assert_int_equal(p.data.n, rows[i].bytes);
	}
}

/* Sends a file whose hash the collector rejects, and which it then lacks
 * whole. Returns the length of the pause. */
static int64_t fail_at_the_end(struct post_transfer *t, int64_t now_ms)
{
	bool pauses;

	assert_false(
		post_transfer_update(t, &middle, POST_ANSWERED, 1000, now_ms));
	assert_false(post_transfer_update(t, &end, POST_FAULT, 0, now_ms));
	pauses = post_transfer_update(t, &end, POST_ANSWERED, SIZE, now_ms);
	assert_int_equal(pauses, t->resume_ms > now_ms);
	assert_true(t->doubts_copy);
	return t->resume_ms - now_ms;
}

TEST(the_pauses_before_a_whole_file_grow_to_an_hour_and_end_with_it)
{
	static const int64_t seconds[] = { 0, 15, 75, 315, 1275, 3600, 3600 };
	struct post_transfer t = { 0 };

	EACH_ROW (i, seconds)
		assert_int_equal(fail_at_the_end(&t, 7000), seconds[i] * 1000);
	assert_false(post_transfer_update(&t, &end, POST_ANSWERED, 0, 7000));
	assert_false(t.doubts_copy);
	assert_int_equal(fail_at_the_end(&t, 7000), 0);
}

/* The collector's share is not mounted, or it has lost only the unsynced end of
 * its partial file. */
TEST(a_failure_that_costs_no_whole_file_starts_no_pause)
{
	struct post_transfer t = { .lacking = 1000, .pause_ms = 15000 };

	assert_false(post_transfer_update(&t, &middle, POST_FAULT, 0, 1));
	assert_false(post_transfer_update(&t, &end, POST_ABSENT, 0, 1));
	assert_false(t.doubts_copy);
	assert_int_equal(t.lacking, 1000);
	assert_false(
		post_transfer_update(&t, &end, POST_ANSWERED, SIZE - 1, 1));
	assert_true(t.has_moved);
	assert_int_equal(t.resume_ms, 0);
}

TEST(a_repeated_answer_is_no_progress_and_no_new_pause)
{
	struct post_transfer t = { .lacking = SIZE, .pause_ms = 15000 };

	assert_false(post_transfer_update(&t, &middle, POST_ANSWERED, SIZE, 1));
	assert_false(t.has_moved);
}

/* No answer asks for such a file whole, since no piece of it is ever kept. */
TEST(the_failure_of_a_file_of_one_piece_makes_its_copy_suspect)
{
	struct post_transfer t = { 0 };

	assert_false(post_transfer_update(&t, &end, POST_FAULT, 0, 1));
	assert_true(t.doubts_copy);
}

TEST(a_fifth_of_the_disk_or_2_gib_stays_free)
{
	assert_true(post_file_fits(300, 500, 1000));
	assert_false(post_file_fits(301, 500, 1000));
	assert_false(post_file_fits(0, 199, 1000));
	assert_true(post_file_fits(GIB, 3 * GIB, 1000 * GIB));
	assert_false(post_file_fits(GIB + 1, 3 * GIB, 1000 * GIB));
}

TEST(a_sweep_keeps_waiting_files_and_the_newest_confirmed_ones_that_fit)
{
	static const struct {
		struct post_copy copy;
		bool stays;
	} rows[] = {
		/* A crash has left this one without its post. */
		{ { COPY_WHOLE, 21, 1, 0 }, false },
		{ { COPY_WHOLE, 20, 1 << 30, 1 << 30 }, true },
		{ { COPY_WHOLE, 10, 50000, 0 }, true },
		/* A large file does not displace the smaller ones before it. */
		{ { COPY_WHOLE, 9, 50001, 0 }, false },
		{ { COPY_WHOLE, 8, 45000, 0 }, true },
		/* Its post is deleted, so it cannot be sent again. */
		{ { COPY_WHOLE, 4, 1, 0 }, false },
		/* An empty file takes a block too. */
		{ { COPY_WHOLE, 6, 0, 0 }, true },
		{ { COPY_WHOLE, 5, 0, 0 }, false },
		{ { COPY_UNFINISHED, 15, 1, 60 }, true },
		{ { COPY_UNFINISHED, 15, 1, 61 }, false },
		/* The clock has been set back. */
		{ { COPY_UNFINISHED, 0, 1, -61 }, false },
		{ { COPY_GIVEN_UP, 11, 0, 1 << 30 }, true },
		{ { COPY_GIVEN_UP, 1, 0, 86400 }, true },
		{ { COPY_GIVEN_UP, 10, 0, 86401 }, false },
	};
	struct post_sweep s = {
		.oldest = 5, .handled = 10, .last = 20, .room = 100000
	};

	EACH_ROW (i, rows)
		assert_int_equal(post_sweep_keeps(&s, rows[i].copy),
				 rows[i].stays);
}

TEST(handled_posts_are_cut_from_1100_to_1000)
{
	assert_int_equal(post_files_to_trim(0, 0), 0);
	assert_int_equal(post_files_to_trim(1100, 1100 * 150LL), 0);
	assert_int_equal(post_files_to_trim(1101, 1101 * 150LL), 101 * 150);
}
