#include "core/posts/post_search.h"

#include "test.h"
#include "wire/record.h"

#include <string.h>

#define RETRY_MS 100
#define RECEIPT(n) "seedpeer-stored 0" #n "000000000000000000000000000000"

/* Each letter is a post, whose id begins with its number. Valid until the next
 * call. */
static struct post_batch batch_of(long long run, long long after,
				  const char *letters)
{
	static struct buf encoded;
	struct post_batch b = { "name", "shop", .after.seq = after,
				.last.run = run };

	buf_reset(&encoded);
	post_batch_begin(&b, &encoded);
	for (; *letters != '\0'; letters++) {
		struct post_entry p = { .id.b = { (uint8_t)++after },
					.data = { (const void *)letters, 1 } };

		assert_true(post_batch_add(&b, &p, POST_LINES_MAX, &encoded));
	}
	assert_int_equal(post_batch_decode(bytes_of(&encoded), &b), ERR_OK);
	return b;
}

TEST(a_status_blames_the_data_the_handler_or_neither)
{
	static const struct {
		enum answer_verdict verdict;
		int status;
		enum post_blame of_command, of_socket;
	} rows[] = {
		{ ANSWER_FAILED, 0, BLAME_UNKNOWN, BLAME_UNKNOWN },
		{ ANSWER_FAILED, 1, BLAME_UNKNOWN, BLAME_HANDLER },
		{ ANSWER_FAILED, 65, BLAME_DATA, BLAME_HANDLER },
		{ ANSWER_FAILED, 75, BLAME_HANDLER, BLAME_HANDLER },
		{ ANSWER_FAILED, 126, BLAME_HANDLER, BLAME_HANDLER },
		{ ANSWER_FAILED, 127, BLAME_HANDLER, BLAME_HANDLER },
		{ ANSWER_FAILED, 139, BLAME_UNKNOWN, BLAME_HANDLER },
		{ ANSWER_FAILED, 302, BLAME_UNKNOWN, BLAME_HANDLER },
		{ ANSWER_FAILED, 400, BLAME_UNKNOWN, BLAME_DATA },
		{ ANSWER_FAILED, 401, BLAME_UNKNOWN, BLAME_HANDLER },
		{ ANSWER_FAILED, 413, BLAME_UNKNOWN, BLAME_DATA },
		{ ANSWER_FAILED, 422, BLAME_UNKNOWN, BLAME_DATA },
		{ ANSWER_FAILED, 500, BLAME_UNKNOWN, BLAME_UNKNOWN },
		{ ANSWER_FAILED, 503, BLAME_UNKNOWN, BLAME_HANDLER },
		{ ANSWER_TIMEOUT, 65, BLAME_UNKNOWN, BLAME_UNKNOWN },
		{ ANSWER_BUSY, 0, BLAME_HANDLER, BLAME_HANDLER },
		{ ANSWER_NO_HANDLER, 0, BLAME_HANDLER, BLAME_HANDLER },
	};

	EACH_ROW (i, rows) {
		assert_int_equal(
			post_blame(rows[i].verdict, false, rows[i].status),
			rows[i].of_command);
		assert_int_equal(
			post_blame(rows[i].verdict, true, rows[i].status),
			rows[i].of_socket);
	}
}

TEST(receipts_count_from_the_first_byte_in_order_and_within_the_offer)
{
	static const struct {
		const char *output;
		size_t count;
	} rows[] = {
		{ "", 0 },
		{ RECEIPT(1), 0 },
		{ RECEIPT(1) "\r\n", 0 },
		{ RECEIPT(1) "\n", 1 },
		{ "\n" RECEIPT(1) "\n", 0 },
		{ RECEIPT(2) "\n" RECEIPT(1) "\n", 0 },
		{ RECEIPT(1) "\n" RECEIPT(1) "\n", 1 },
		{ RECEIPT(1) "\nok\n" RECEIPT(2) "\n", 1 },
		{ RECEIPT(1) "\n" RECEIPT(2) "\n" RECEIPT(3) "\n", 2 },
	};
	struct post_batch b = batch_of(1, 0, "abc"),
			  offer = post_batch_split(&b, 2);

	EACH_ROW (i, rows) {
		struct bytes output = { (const void *)rows[i].output,
					strlen(rows[i].output) };

		assert_int_equal(post_count_receipts(&offer, output),
				 rows[i].count);
	}
}

/* A handler that rejects X, crashes on ?, and is down at _. */
static struct post_run_result handle(const char *offer, size_t n,
				     bool gives_receipts)
{
	size_t good = strcspn(offer, "X?_");
	struct post_run_result t = { gives_receipts ? good : 0,
				     .blame = BLAME_HANDLER };

	if (good >= n)
		t.stored = n;
	else if (offer[good] != '_')
		t.blame = offer[good] == 'X' ? BLAME_DATA : BLAME_UNKNOWN;
	return t;
}

TEST(a_search_sets_aside_only_a_post_that_was_rejected_alone)
{
	static const struct {
		const char *posts, *offers; /* ! marks what is set aside */
		int retry_ms, mark;
		bool gives_receipts;
	} rows[] = {
		{ "abc", " abc", RETRY_MS, 3, false },
		{ "aXc", " aXc", 0, 0, false },
		{ "aXc", " aXc X", 0, 1, true },
		{ "abXde", " abXde X! de", RETRY_MS, 5, true },
		{ "abcdeXgh", " abcdeXgh abcd eX e X! gh", RETRY_MS, 8, false },
		{ "Xbcdefgh", " Xbcdefgh Xbcd Xb X! b cd efgh", RETRY_MS, 8,
		  false },
		{ "abXcXdef", " abXcXdef abXc ab X! cX c X! d ef", RETRY_MS, 8,
		  false },
		{ "XXXX", " XXXX XX X! X! X! X!", RETRY_MS, 4, false },
		{ "X_c", " X_c X_ X! _", RETRY_MS, 1, false },
		{ "a?c", " a?c", RETRY_MS, 0, false },
	};

	EACH_ROW (i, rows) {
		struct post_suspects suspects = { 0 };
		struct post_batch b = batch_of(7, 0, rows[i].posts);
		struct post_search s = post_search_begin(&b, true, &suspects,
							 rows[i].retry_ms);
		struct buf offers = { 0 };

		for (enum post_next next = SEARCH_OFFER; next != SEARCH_END;) {
			struct post_batch offer = post_search_next_batch(&s);
			const char *first = rows[i].posts + offer.after.seq;
			size_t n = post_batch_count(&offer);

			assert_int_equal(s.has_gap, offer.after.seq == 0);
			next = post_search_apply_result(
				&s, handle(first, n, rows[i].gives_receipts));
			buf_fmt(&offers, " %.*s%s", (int)n, first,
				next == SEARCH_SET_ASIDE ? "!" : "");
			if (next == SEARCH_SET_ASIDE)
				next = post_search_skip_rejected(&s,
								 BLAME_DATA);
		}
		assert_string_equal(buf_said(&offers), rows[i].offers);
		assert_int_equal(s.rest.after.seq, rows[i].mark);
		buf_free(&offers);
	}
}

/* Returns whether one offer of these posts sets the first aside. */
static bool sets_aside(struct post_suspects *suspects, int run, int after,
		       const char *posts, int now_ms)
{
	struct post_batch b = batch_of(run, after, posts);
	struct post_search s = post_search_begin(&b, false, suspects, RETRY_MS);
	struct post_run_result t = handle(posts, strlen(posts), false);

	t.began_ms = t.ended_ms = now_ms;
	if (post_search_apply_result(&s, t) != SEARCH_SET_ASIDE)
		return false;
	(void)post_search_skip_rejected(&s, t.blame);
	return true;
}

TEST(unknown_failures_set_one_post_aside_until_another_is_stored)
{
	static const struct {
		int run, after;
		const char *posts;
		int now_ms;
		bool is_set_aside;
	} steps[] = {
		{ 1, 0, "?b", 0, false },
		{ 1, 0, "?", 100, false }, /* its time begins */
		{ 2, 0, "?", 100, false },
		{ 1, 0, "?", 199, false },
		{ 1, 0, "?b", 200, false },
		{ 1, 0, "_", 200, false },
		{ 1, 0, "?", 200, true },
		{ 2, 0, "?", 900, false }, /* it may be an outage */
		{ 3, 0, "X", 900, true },
		{ 2, 0, "?", 900, false },
		{ 3, 1, "a", 900, false },
		{ 3, 2, "X", 900, true },
		{ 1, 1, "?", 900, false }, /* each post has its own time */
		{ 2, 0, "?", 900, true },
	};
	struct post_suspects suspects = { 0 };

	EACH_ROW (i, steps)
		assert_int_equal(sets_aside(&suspects, steps[i].run,
					    steps[i].after, steps[i].posts,
					    steps[i].now_ms),
				 steps[i].is_set_aside);
}

TEST(the_time_of_a_lone_hang_counts)
{
	struct post_suspects suspects = { 0 };
	struct post_batch b = batch_of(1, 0, "?");
	struct post_search s =
		post_search_begin(&b, false, &suspects, RETRY_MS);
	struct post_run_result hang = { .blame = BLAME_UNKNOWN,
					.ended_ms = RETRY_MS };

	assert_int_equal(post_search_apply_result(&s, hang), SEARCH_SET_ASIDE);
}

TEST(more_failing_senders_than_entries_all_get_their_turn)
{
	struct post_suspects suspects = { 0 };

	for (int run = 1; run <= 200; run++)
		assert_false(sets_aside(&suspects, run, 0, "?", 0));
	assert_true(sets_aside(&suspects, 1, 0, "?", 100));
	/* frees an entry */
	assert_false(sets_aside(&suspects, 1, 1, "a", 100));
	assert_false(sets_aside(&suspects, 200, 0, "?", 100));
	assert_true(sets_aside(&suspects, 200, 0, "?", 200));
	assert_false(sets_aside(&suspects, 300, 0, "a", 200));
	assert_false(sets_aside(&suspects, 199, 0, "?", POST_SUSPECT_MS));
	assert_true(sets_aside(&suspects, 199, 0, "?", POST_SUSPECT_MS + 100));
}

/* Returns a search that has set its first post aside. */
static struct post_search moved_search(struct post_suspects *suspects)
{
	struct post_batch b = batch_of(1, 0, "XXX");
	struct post_search s = post_search_begin(&b, false, suspects, RETRY_MS);

	assert_int_equal(post_search_check_time(&s, 60000, 0), SEARCH_OFFER);
	assert_int_equal(post_search_skip_rejected(&s, BLAME_DATA),
			 SEARCH_OFFER);
	return s;
}

TEST(after_progress_a_turn_lasts_250_ms_or_as_long_as_the_rivals_run)
{
	static const struct {
		int turn_ms, rival_ms;
		enum post_next next;
	} rows[] = {
		{ 249, 0, SEARCH_OFFER },      { 250, 0, SEARCH_PAUSE },
		{ 249, 100, SEARCH_OFFER },    { 2999, 3000, SEARCH_OFFER },
		{ 3000, 3000, SEARCH_PAUSE },  { 9999, 300000, SEARCH_OFFER },
		{ 10000, 300000, SEARCH_END },
	};

	EACH_ROW (i, rows) {
		struct post_suspects suspects = { 0 };
		struct post_search s = moved_search(&suspects);

		assert_int_equal(post_search_check_time(&s, rows[i].turn_ms,
							rows[i].rival_ms),
				 rows[i].next);
	}
}

TEST(a_search_ends_when_its_turns_add_up_to_ten_seconds)
{
	struct post_suspects suspects = { 0 };
	struct post_search s = moved_search(&suspects);

	for (int turn = 1; turn < 40; turn++) {
		assert_int_equal(post_search_check_time(&s, 100, 0),
				 SEARCH_OFFER);
		assert_int_equal(post_search_check_time(&s, 250, 0),
				 SEARCH_PAUSE);
	}
	assert_int_equal(post_search_check_time(&s, 250, 0), SEARCH_END);
}
