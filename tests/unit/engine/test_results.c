/* The decision behind the exit status of --applied. */
#include "engine/query/results.h"

#include "test.h"

/* A member's name, port and run. */
#define A "\t1\t127.0.0.1:1\ta\tline\n"
#define B "\t1\t127.0.0.1:2\tb\tline\n"
#define B_AGAIN "\t2\t127.0.0.1:2\tb\tline\n"
#define B_MOVED "\t2\t127.0.0.1:3\tb\tline\n"
#define C_FOR_B "\t2\t127.0.0.1:2\tc\tline\n"
#define ALL "complete\n"
#define GOOD ALL "applied\t1" A

static const struct row {
	const char *earlier, *now;
	enum results_verdict verdict;
	const char *tags;
	uint64_t expect;
} table[] = {
	{ ALL, ALL, .verdict = RESULTS_FAILED },
	{ ALL, GOOD, .verdict = RESULTS_MET },
	{ ALL, GOOD, RESULTS_FAILED, .expect = 2 },
	{ ALL, GOOD "applied\t1" B, RESULTS_MET, .expect = 2 },
	{ ALL, GOOD "no-hook\t1" B, .verdict = RESULTS_MET },
	{ ALL, GOOD "no-hook\t1" B, RESULTS_FAILED, .expect = 2 },
	{ ALL, GOOD "no-hook\t1" B, RESULTS_FAILED, .tags = "role=web" },
	{ ALL, ALL "no-hook\t1" B, .verdict = RESULTS_FAILED },
	{ ALL, GOOD "skipped\t1" B, RESULTS_MET, .tags = "role=web" },
	{ ALL, GOOD "failed\t1" B, RESULTS_FAILED, .expect = 1 },
	{ ALL, GOOD "failed\t0" B, .verdict = RESULTS_PENDING },
	{ ALL, GOOD "replaced\t1" B, .verdict = RESULTS_FAILED },
	{ ALL, GOOD "unsupported\t1" B, .verdict = RESULTS_FAILED },
	{ ALL, GOOD "ok\t1" B, .verdict = RESULTS_FAILED },
	{ ALL, GOOD "absent\t0" B, .verdict = RESULTS_PENDING },
	{ ALL, ALL "failed\t1" A "running\t0" B, .verdict = RESULTS_PENDING },
	{ ALL, "partial\napplied\t1" A, .verdict = RESULTS_PENDING },
	{ ALL, "partial\napplied\t1" A, RESULTS_MET, .expect = 1 },
	{ ALL, "partial\nfailed\t1" A, .verdict = RESULTS_FAILED },
	{ ALL, GOOD RESULTS_UNEQUAL "\n", RESULTS_PENDING, .expect = 1 },
	{ ALL, GOOD RESULTS_UNCOVERED "\n", RESULTS_FAILED, .expect = 1 },
	/* The members change between rounds. */
	{ GOOD "unreachable\t0" B, GOOD "skipped\t1k" B_AGAIN,
	  .verdict = RESULTS_MET },
	{ GOOD, GOOD "waiting\t0" B, .verdict = RESULTS_PENDING },
	{ GOOD "applied\t1" B, GOOD "waiting\t0" B_AGAIN,
	  .verdict = RESULTS_PENDING },
	{ GOOD "applied\t1" B, GOOD, .verdict = RESULTS_PENDING },
	{ GOOD "not-started\t0" B, GOOD, .verdict = RESULTS_PENDING },
	{ GOOD "running\t0" B, GOOD, .verdict = RESULTS_PENDING },
	{ GOOD "failed\t1" B, GOOD, .verdict = RESULTS_FAILED },
	{ GOOD "running\t0" B, GOOD "applied\t1" B_AGAIN,
	  .verdict = RESULTS_MET },
	{ GOOD "running\t0" B, GOOD "applied\t1" B_MOVED,
	  .verdict = RESULTS_MET },
	{ GOOD "running\t0" B "applied\t1" B_MOVED, GOOD "applied\t1" B_MOVED,
	  .verdict = RESULTS_PENDING }, /* two daemons with one name */
	{ GOOD "unreachable\t0" B "applied\t1" B_MOVED,
	  GOOD "applied\t1" B_MOVED, .verdict = RESULTS_PENDING },
	{ GOOD "not-started\t0" B "not-started\t0" B_MOVED,
	  GOOD "applied\t1" B_MOVED, .verdict = RESULTS_MET },
	{ GOOD "unreachable\t0d" B, GOOD, .verdict = RESULTS_MET },
	{ GOOD "unreachable\t0" B, GOOD, .verdict = RESULTS_PENDING },
	{ GOOD "skipped\t1" B, GOOD "unreachable\t0" B,
	  .verdict = RESULTS_MET },
	{ GOOD "skipped\t1" B, GOOD "unreachable\t0" B_AGAIN,
	  .verdict = RESULTS_PENDING },
	{ GOOD "running\t0" B, GOOD "applied\t1" C_FOR_B,
	  .verdict = RESULTS_PENDING },
	{ GOOD "running\t0" B, GOOD "skipped\t1" B_AGAIN,
	  .verdict = RESULTS_PENDING },
	{ GOOD "not-started\t0" B, GOOD "skipped\t1" B,
	  .verdict = RESULTS_MET },
	{ GOOD "skipped\t1" B, GOOD, .verdict = RESULTS_MET },
	{ GOOD "absent\t0" B, GOOD,
	  .verdict = RESULTS_MET }, /* it was forgotten */
};

static bool parse(struct result_table *s, const char *text)
{
	struct buf copy = { 0 };
	bool good;

	buf_str(&copy, text);
	good = results_parse_table(s, &copy);
	buf_free(&copy);
	return good;
}

TEST(the_verdict_needs_every_member_in_the_last_round)
{
	EACH_ROW (i, table) {
		const struct row *r = &table[i];
		struct request q = { .kind = REQUEST_APPLIED,
				     .expect = r->expect,
				     .selection = { r->tags ? r->tags : "",
						    "" } };
		struct result_table earlier = { 0 }, now = { 0 };

		assert_true(parse(&earlier, r->earlier));
		assert_true(parse(&now, r->now));
		assert_true(results_keep_missing_rows(&now, &q, earlier.rows,
						      earlier.count));
		assert_int_equal(results_overall_verdict(&now, &q), r->verdict);
		results_free_table(&earlier);
		results_free_table(&now);
	}
}

TEST(a_receipt_stays_true_and_only_the_member_can_give_it)
{
	/* The first round, the round of its open members, and the results;
	 * "?" marks a lost member. */
	static const char *const rows[][3] = {
		{ ALL "ok\t1" A "unconfirmed\t0" B, ALL "ok\t1" B, "ok ok " },
		{ ALL "ok\t1" B, ALL "unconfirmed\t0" B, "ok " },
		{ ALL "unreachable\t0" B, ALL "unconfirmed\t0" B,
		  "unconfirmed " },
		{ ALL "unconfirmed\t0" B, ALL, "unconfirmed? " },
		{ ALL "unconfirmed\t0" B, ALL "unreachable\t0" B,
		  "unconfirmed? " },
		{ ALL "unreachable\t0" B, ALL "absent\t0" B, "unreachable? " },
		{ ALL "absent\t0" B, ALL, "absent? " },
		{ ALL "absent\t0" B, ALL "ok\t1" B_MOVED, "ok " },
		{ ALL "unreachable\t0" B, ALL "ok\t1" B_MOVED, "ok " },
		/* The silent run before the one that has answered: */
		{ ALL "unreachable\t0" B "unreachable\t0" B_MOVED,
		  ALL "ok\t1 0 0 0 0 0 1" B_MOVED, "ok " },
		{ ALL "unreachable\t0" B "unreachable\t0" B_MOVED,
		  ALL "unconfirmed\t0" B "ok\t1 0 0 0 0 0 1" B_MOVED,
		  "unconfirmed ok " },
		/* No pipeline, clone or namesake stands in for a member. */
		{ ALL "unreachable\t0" B, ALL "ok\t1p" B_MOVED,
		  "unreachable? " },
		{ ALL "absent\t0" B, ALL "ok\t1p" B, "absent? " },
		{ ALL "unreachable\t0t" B, ALL "ok\t1" B_MOVED,
		  "unreachable? " },
		{ ALL "unconfirmed\t0p" B, ALL "ok\t1" B_MOVED,
		  "unconfirmed? " },
		{ ALL "unreachable\t0" B "unconfirmed\t0" B_MOVED,
		  ALL "ok\t1" B_MOVED, "unreachable? ok " },
	};

	EACH_ROW (i, rows) {
		struct result_table s = { 0 }, round = { 0 };
		struct buf results = { 0 };

		assert_true(parse(&s, rows[i][0]));
		assert_true(parse(&round, rows[i][1]));
		results_merge_receipts(&s, &round);
		for (struct result_row *r = s.rows; r < s.rows + s.count; r++)
			buf_fmt(&results, "%s%s ", outcome_to_word(r->outcome),
				r->lost && !r->settled ? "?" : "");
		assert_string_equal(buf_said(&results), rows[i][2]);
		buf_free(&results);
		results_free_table(&s);
		results_free_table(&round);
	}
}

TEST(a_clone_gives_no_receipt_after_a_round_that_has_left_it_out)
{
	struct result_table s = { 0 }, alone = { 0 }, clone = { 0 };

	assert_true(parse(&s, ALL "unreachable\t0" B "ok\t1" B_MOVED));
	assert_true(parse(&alone, ALL "unconfirmed\t0" B));
	assert_true(parse(&clone, ALL "ok\t1" B_MOVED));
	results_merge_receipts(&s, &alone);
	results_merge_receipts(&s, &clone);
	assert_int_equal(s.rows[0].outcome, OUTCOME_UNCONFIRMED);
	results_free_table(&s);
	results_free_table(&alone);
	results_free_table(&clone);
}

TEST(a_daemon_that_has_answered_is_never_doubtful)
{
	struct request q = { .kind = REQUEST_APPLIED, .selection = { "", "" } };
	struct result_table earlier = { 0 }, now = { 0 };

	assert_true(parse(&earlier, ALL "running\t0" B));
	assert_true(parse(&now, ALL "unreachable\t0d" B));
	assert_true(results_keep_missing_rows(&now, &q, earlier.rows, 1));
	assert_false(now.rows[0].doubtful);
	results_free_table(&earlier);
	results_free_table(&now);
}

TEST(a_member_is_back_only_as_a_new_run_of_its_daemon)
{
	static const char *const rows[][3] = {
		{ ALL "ok\t0" B, ALL "ok\t0" B, "not-restarted" },
		{ ALL "ok\t0" B, ALL "ok\t0" B_AGAIN, "ok" },
		{ ALL "ok\t0" B, ALL "ok\t0" B_MOVED, "ok" },
		{ ALL "ok\t0" B, ALL "ok\t0" B "ok\t0" B_MOVED,
		  "not-restarted" },
		{ ALL "ok\t0" B "ok\t0" B_MOVED, ALL "ok\t0" B_MOVED,
		  "not-returned" },
		{ ALL "ok\t0" B, ALL, "not-returned" },
		{ ALL "ok\t0" B, ALL "ok\t0" C_FOR_B, "not-returned" },
		{ ALL "ok\t0" B, ALL "skipped\t0" B_AGAIN, "not-returned" },
		{ ALL "ok\t0" B, ALL "unreachable\t0" B_AGAIN, "not-returned" },
	};

	EACH_ROW (i, rows) {
		struct result_table before = { 0 }, pings = { 0 };

		assert_true(parse(&before, rows[i][0]));
		assert_true(parse(&pings, rows[i][1]));
		assert_string_equal(outcome_to_word(results_restart_outcome(
					    &pings, before.rows)),
				    rows[i][2]);
		results_free_table(&before);
		results_free_table(&pings);
	}
}

TEST(only_new_bytes_are_progress)
{
	static const char *const rounds[] = { ALL "fetching\t0 0 0 1 9 5" B,
					      ALL "fetching\t0 0 0 1 9 5" B,
					      ALL "unreachable\t0" B,
					      ALL "fetching\t0 0 0 1 9 5" B,
					      ALL "fetching\t0 0 0 1 9 6" B };
	struct result_table last = { 0 };

	EACH_ROW (i, rounds) {
		struct result_table s = { 0 };

		assert_true(parse(&s, rounds[i]));
		assert_true(results_keep_missing_rows(
			&s, &(struct request){ 0 }, last.rows, last.count));
		assert_int_equal(s.progressed, i == 4);
		results_free_table(&last);
		last = s;
	}
	results_free_table(&last);
}

TEST(only_an_open_row_gains_messages)
{
#define LACKS(first, last) "unconfirmed\t0 0 0 " #first " 0 " #last
	static const struct {
		const char *round;
		uint64_t gained;
	} rows[] = {
		{ ALL LACKS(5, 9) A LACKS(100, 130) B, 30 },
		{ ALL LACKS(5, 9) A LACKS(130, 130) B, 0 },
		{ ALL LACKS(20, 29) A LACKS(131, 132) B, 20 },
		{ ALL "unreachable\t0" A LACKS(1, 1) B_AGAIN, 0 },
		{ ALL LACKS(36, 36) A LACKS(1, 1) B_AGAIN, 7 },
		{ ALL "ok\t1 0 0 40 0 900" A LACKS(1, 1) B_AGAIN, 0 },
	};
	struct result_table s = { 0 };

	EACH_ROW (i, rows) {
		struct result_table round = { 0 };

		assert_true(parse(i == 0 ? &s : &round, rows[i].round));
		if (i > 0)
			results_merge_receipts(&s, &round);
		assert_int_equal(s.gained, rows[i].gained);
		results_free_table(&round);
	}
	results_free_table(&s);
}

TEST(other_text_is_no_result_table)
{
	const char *texts[] = { "", "applied\t1" A, GOOD "failed\t1\t1\n",
				GOOD "failed\t1\t1\tnowhere\tb\tline\n" };

	EACH_ROW (i, texts) {
		struct result_table s = { 0 };

		assert_false(parse(&s, texts[i]));
		results_free_table(&s);
	}
}

TEST(a_group_has_the_passed_keys_of_each_pending_member)
{
	const size_t passed[] = { 999, 0, 7 };
	struct result_table s = { 0 };
	struct buf group = { 0 };

	assert_true(parse(&s, ALL "running\t0 999 40" A "running\t0" B
				  "unreachable\t0d 7 40" B_MOVED));
	assert_int_equal(s.list_ms, 40);
	results_list_pending_members(&s, &group);
	EACH_ROW (i, passed)
		assert_int_equal(results_confirmed_key_count(buf_said(&group),
							     &s.rows[i].member),
				 passed[i]);
	buf_free(&group);
	results_free_table(&s);
}

TEST(only_a_daemon_with_a_unique_name_is_sought_at_other_addresses)
{
	static const char *const rows[][2] = {
		{ ALL "unconfirmed\t0" B, "127.0.0.1:2 b,* b" },
		{ ALL "unconfirmed\t0p" B, "127.0.0.1:2 b" },
		{ ALL "unconfirmed\t0t" B, "127.0.0.1:2 b" },
	};

	EACH_ROW (i, rows) {
		struct result_table s = { 0 };
		struct buf group = { 0 };

		assert_true(parse(&s, rows[i][0]));
		results_list_pending_members(&s, &group);
		assert_string_equal(buf_said(&group), rows[i][1]);
		buf_free(&group);
		results_free_table(&s);
	}
}
