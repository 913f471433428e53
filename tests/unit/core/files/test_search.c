/* Whom a download asks, and when (R29). */
#include "core/files/search.h"

#include "core/files/pieces.h"
#include "test.h"

static int64_t budget_ms;

static enum search_step next(struct search *s, struct search_facts f)
{
	return search_next(s, &f, &budget_ms, &(struct rng){ 1 },
			   &(struct file_source){ 0 });
}

/* Runs a fruitless round. Returns whether it went beyond the neighbors. */
static bool widens(struct search *s, int64_t now_ms, bool source_seen,
		   bool widen_at_once)
{
	struct search_facts f = { now_ms, .machines = 9 };

	assert_int_equal(next(s, f), SEARCH_NEIGHBORS);
	s->source_seen = source_seen;
	s->widen_at_once = widen_at_once;
	return next(s, f) == SEARCH_MACHINES && next(s, f) == SEARCH_WAIT;
}

TEST(the_writer_is_spared_while_a_neighbor_may_deliver)
{
	assert_false(widens(&(struct search){ 0 }, 0, false, false));
	assert_true(widens(&(struct search){ .failures = 1 }, 0, false, false));
	assert_false(
		widens(&(struct search){ .failures = 1 }, 499, true, false));
	assert_true(widens(&(struct search){ 0 }, 5000, true, false));
	assert_true(widens(&(struct search){ 0 }, 0, true, true));
}

TEST(wrong_bytes_between_rounds_widen_the_next_one)
{
	struct search_facts f = { .connections = 1, .fast = true };
	struct search s = { 0 };

	for (int round = 0; round < 3; round++) {
		f.now_ms = s.progress_ms = s.due_ms;
		assert_int_equal(next(&s, f), SEARCH_NEIGHBORS);
		if (round == 1)
			assert_int_equal(next(&s, f), SEARCH_MACHINES);
		assert_int_equal(next(&s, f), SEARCH_WAIT);
		s.widen_at_once |= round == 0;
	}
}

TEST(a_slow_line_has_one_source_and_changes_it_ever_later)
{
	struct search s = { .queued = 1 };

	assert_int_equal(next(&s, (struct search_facts){ .connections = 1 }),
			 SEARCH_WAIT);
	assert_int_equal(next(&s, (struct search_facts){ .connections = 4,
							 .fast = true }),
			 SEARCH_WAIT);
	assert_int_equal(next(&s, (struct search_facts){ .connections = 3,
							 .fast = true }),
			 SEARCH_DIAL);
	for (int64_t ms = 5000; ms <= 20000; ms *= 2) {
		assert_false(search_wants_new_source(&s, ms - 1));
		assert_true(search_wants_new_source(&s, ms));
	}
}

TEST(a_distant_source_has_time_to_gain_speed)
{
	struct search s = { .rtt_ms = 600 };

	assert_false(search_wants_new_source(&s, 10999));
	assert_true(search_wants_new_source(&s, 11000));
}

TEST(a_download_in_slow_start_interrupts_no_other_on_a_fast_uplink)
{
	struct search s = { .rtt_ms = 150 };

	assert_false(search_is_long_running(&s, 2499, true));
	assert_true(search_is_long_running(&s, 2500, true));
	assert_false(search_is_long_running(&s, 999, false));
	assert_true(search_is_long_running(&s, 1000, false));
}

TEST(pauses_double_up_to_ten_minutes)
{
	struct search s = { .due_ms = 100 }; /* the time that rounds take */

	for (int i = 0; i < 100; i++) {
		int64_t now_ms = s.due_ms;

		(void)widens(&s, now_ms, false, false);
		assert_int_equal(s.due_ms - now_ms, i < 13 ? 100 << i : 600000);
	}
}

TEST(rounds_for_new_links_make_no_pause_longer_than_the_lack)
{
	static const struct {
		int64_t lack_ms, pause_ms;
	} rows[] = { { 0, 10000 },
		     { 9999, 10000 },
		     { 45000, 45000 },
		     { 700000, 600000 } };

	EACH_ROW (i, rows) {
		int64_t now_ms = 5000000;
		struct search s = { .failures = 20,
				    .progress_ms = now_ms - rows[i].lack_ms,
				    .asked_ms = now_ms,
				    .supply_ms = now_ms };

		(void)widens(&s, now_ms, false, false);
		assert_int_equal(s.due_ms - now_ms, rows[i].pause_ms);
	}
}

TEST(lost_files_share_a_budget)
{
	int rounds = 0;

	budget_ms = 0;
	for (int64_t now_ms = 100000; now_ms < 160000; now_ms += 10) {
		struct search s = { .failures = 6, .progress_ms = now_ms };

		assert_int_equal(search_due_ms(&s, true, budget_ms), 0);
		if (now_ms >= search_due_ms(&s, false, budget_ms))
			rounds += widens(&s, now_ms, false, false);
	}
	assert_int_equal(rounds, 16 + 30);
}

TEST(the_order_of_files)
{
	const struct search v[] = {
		{ .stage = SEARCH_MACHINES, .failures = 9 },
		{ .failures = 1, .round_ms = 9 },
		{ .failures = 1, .round_ms = 8 },
		{ .failures = 99, .round_ms = 1 },
		{ .failures = 6, .round_ms = 2 },
	};

	for (size_t i = 1; i < sizeof v / sizeof *v; i++) {
		assert_true(search_precedes(&v[i - 1], &v[i]));
		assert_false(search_precedes(&v[i], &v[i - 1]));
	}
	assert_compare(search_rank(true, FILE_BYTES_MAX), <,
		       search_rank(false, 0));
	assert_compare(search_rank(false, 1), <, search_rank(false, 2));
}

static struct addr relayed(void)
{
	return addr_relayed((uint8_t[ADDR_RELAYED_BYTES]){ 1 }, 1);
}

TEST(the_cost_of_a_source)
{
	const struct file_source shop = { .address = relayed() },
				 writer = { relayed(), .writer = true };
	const struct {
		enum source_cost cost;
		struct file_source source;
		struct search s;
		struct search_facts f;
	} rows[] = {
		/* clang-format off */
		{ COST_LAN, { relayed(), .lan = true }, .s.supply_ms = 1 },
		{ COST_DIRECT, .s.supply_ms = 1 },
		{ COST_TOO_HIGH, .source.absent = true, .f.now_ms = 7999 },
		{ COST_DIRECT, .source.absent = true, .f.now_ms = 8000 },
		{ COST_DIRECT, .source = { .absent = true, .writer = true } },
		{ COST_TOO_HIGH, shop, .s.failures = 1 },
		{ COST_RELAYED, shop, .s.failures = 2 },
		{ COST_TOO_HIGH, shop, .s = { .failures = 2, .direct_seen_ms = 1 } },
		{ COST_TOO_HIGH, shop, .s = { .failures = 2, .supply_ms = 1, .round_ms = 8000 } },
		{ COST_RELAYED, shop, .s = { .failures = 2, .supply_ms = 1, .round_ms = 8001 } },
		{ COST_RELAYED, shop, .s.supply_ms = 1, .f.had_wrong_bytes = true },
		{ COST_RELAYED, writer, .s.direct_seen_ms = 1 },
		{ COST_RELAYED, writer, .f.relayed = true },
		{ COST_TOO_HIGH, writer, .s.direct_seen_ms = 1, .f.relayed = true },
		{ COST_TOO_HIGH, writer, .s = { .supply_ms = 1, .round_ms = 3000 } },
		{ COST_RELAYED, writer, .s = { .supply_ms = 1, .round_ms = 3001 } },
		{ COST_TOO_HIGH, writer, .s = { .direct_seen_ms = 1, .supply_ms = 1 }, .f.now_ms = 3000 },
		{ COST_RELAYED, writer, .s = { .direct_seen_ms = 1, .supply_ms = 1 }, .f.now_ms = 3001 },
		{ COST_TOO_HIGH, writer, .s = { .direct_seen_ms = 1, .supply_ms = 1 }, .f = { 3001, .relayed = true } },
		/* clang-format on */
	};

	EACH_ROW (i, rows)
		assert_int_equal(search_source_cost(&rows[i].s, &rows[i].f,
						    &rows[i].source),
				 rows[i].cost);
}

TEST(a_dearer_source_waits_for_the_answer_of_a_cheaper_one)
{
	struct search_facts f = { .fast = true };
	struct search s = { .queued = 2, .queue[1].lan = true };

	assert_int_equal(next(&s, f), SEARCH_DIAL);
	assert_int_equal(s.dialed, COST_LAN);
	f.connections = f.unanswered = 1;
	assert_int_equal(next(&s, f), SEARCH_WAIT);
	f.unanswered = 0;
	assert_int_equal(next(&s, f), SEARCH_DIAL);
	assert_int_equal(s.dialed, COST_DIRECT);
}

TEST(a_silent_source_holds_up_no_other_but_keeps_its_place)
{
	struct search_facts f = { .silent = SOURCES_MAX };
	struct search s = { .queued = 1, .dialed = COST_LAN };

	assert_int_equal(next(&s, f), SEARCH_WAIT);
	f.silent--;
	assert_int_equal(next(&s, f), SEARCH_DIAL);
}

TEST(the_time_for_an_answer_grows_with_distance_and_failed_rounds)
{
	assert_int_equal(search_reply_timeout_ms(0, 0), 500);
	assert_int_equal(search_reply_timeout_ms(0, 650), 1800);
	assert_int_equal(search_reply_timeout_ms(1, 0), 1000);
	assert_int_equal(search_reply_timeout_ms(99, 650), 3300);
}

TEST(the_rounds_beside_a_silent_source_count_as_one)
{
	struct search s = { .failures = 9, .due_ms = 40000 };

	search_timed_out(&s, 2, 15000);
	assert_int_equal(s.failures, 3);
	assert_int_equal(s.due_ms, 15400);
	search_reset_backoff(&s);
	search_timed_out(&s, 2, 15000);
	assert_int_equal(s.failures, 0);
	assert_int_equal(s.due_ms, 0);
}

/* Returns how often a server asks a relayed writer in a minute, while another
 * server gains bytes. That one has the whole file from whole_ms on. */
static int offers(int64_t whole_ms)
{
	struct search s = { 0 };
	int n = 0;

	for (int64_t ms = 1000; ms < 61000; ms += 100) {
		struct msg_file m = { .state = ms < whole_ms ? FILE_FETCHING
							     : FILE_WHOLE,
				      .held = (uint64_t)ms };

		(void)search_record_reply(&s, COST_DIRECT, &m, 0, ms);
		search_add_source(
			&s, (struct file_source){ relayed(), .writer = true });
		n += next(&s, (struct search_facts){ .now_ms = ms }) ==
		     SEARCH_DIAL;
		assert_int_equal(s.offered, n > 0);
	}
	return n;
}

TEST(a_server_offers_help_ever_later_until_another_has_the_file)
{
	assert_int_equal(offers(4000), 0);
	assert_int_equal(offers(8000), 2);
	assert_int_equal(offers(INT64_MAX), 5); /* after 3, 6, ... 48 s */
}

TEST(only_new_bytes_at_a_source_are_progress)
{
	struct msg_file m = { .state = FILE_FETCHING, .held = 5 };
	struct search s = { 0 };

	assert_false(search_record_reply(&s, COST_DIRECT, &m, 5, 1));
	assert_true(search_record_reply(&s, COST_DIRECT, &m, 4, 2));
	assert_false(search_record_reply(&s, COST_DIRECT, &m, 4, 3));
	assert_int_equal(s.direct_seen_ms, 1);
	assert_int_equal(s.supply_ms, 2);
}

TEST(a_day_without_a_holder_takes_few_rounds)
{
	struct search_facts f = { .awaited = true };
	struct search s = { 0 };
	int rounds = 0;

	for (; f.now_ms < 86400000; f.now_ms = s.due_ms)
		rounds += next(&s, f) == SEARCH_NEIGHBORS;
	assert_in_range(rounds, 144, 200);
	/* Any number of files that nobody waits for: */
	for (budget_ms = rounds = 0; budget_ms < 86400000; rounds++)
		(void)widens(&(struct search){ .failures = 6 }, budget_ms,
			     false, false);
	assert_in_range(rounds, 720, 900);
}
