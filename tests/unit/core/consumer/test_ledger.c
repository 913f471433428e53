#include "core/consumer/ledger.h"

#include "transcript.h"

#define ORDERED 100000 /* a held_max that is not reached */
#define HOLES_MAX 4096

static struct ledger ledger;

static int set_up(void **state)
{
	(void)state;
	ledger = (struct ledger){ .emit = transcribe, .runs_max = 2 };
	transcript[0] = '\0';
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	ledger_free(&ledger);
	return ledger.held != 0;
}

#define LEDGER_TEST(name) TEST_WITH(name, set_up, tear_down)

static void put(const char *text)
{
	while (*text != '\0') {
		struct sub_event e = parse_event(&text);

		assert_true(ledger_put(&ledger, &e));
		batch_release(e.batch);
	}
}

#define check(in, out) (put(in), assert_transcript(out))

static void resume(uint64_t first, uint64_t last)
{
	assert_true(ledger_restore_range(
		&ledger, &(struct range){ other_run(1), first, last }));
}

LEDGER_TEST(replay_delivers_only_new_messages)
{
	check("a3-4 -a6 a1-7", "a3-4 -a6 a1-2 a5 a7");
	assert_null(ledger.with_holes);
}

LEDGER_TEST(gap_is_reported_once_and_omits_delivered_messages)
{
	check("a3 !a1-5 !a1-6", "a3 !a1-2 !a4-5 !a6");
	check("a2-4 a2-4", "a2 a4");
}

LEDGER_TEST(history_is_a_gap_only_if_evicted_after_reading_began)
{
	check("<a1* a2 <a3 <a4*", "-a1 a2 -a3 <a4*");
}

LEDGER_TEST(gap_of_unknown_age_is_owed_after_a_message_or_when_behind)
{
	check("?a1 a2 ?a3", "-a1 a2 ?a3");
	check("behind ?b1 current ?c1", "?b1 -c1");
}

LEDGER_TEST(own_messages_are_skipped_unless_publishing_failed)
{
	check("+a2-4 /a4 +a6", "");
	check("a1-4 !a5-7", "a1 -a2-3 a4 !a5 -a6 !a7");
}

LEDGER_TEST(checkpoint_suppresses_replay_and_makes_later_holes_owed)
{
	resume(3, 4);
	resume(7, 7);
	check("<a1-5 a6-8", "-a1-2 <a5 a6 a8");
}

LEDGER_TEST(checkpoint_outlasts_the_table)
{
	resume(1, 2);
	check("b1 c1 a1-3", "b1 c1 -a1-2 a3");
}

LEDGER_TEST(replay_of_a_long_idle_run_renews_it_in_the_checkpoint)
{
	ledger.runs_max = 5;
	resume(1, 2);
	check("b1 c1 a1-2", "b1 c1");
	check("d1 a1 a2 a1", "d1 -a1");
}

LEDGER_TEST(message_that_is_held_back_is_not_renewed)
{
	ledger.runs_max = 5;
	ledger.held_max = ORDERED;
	check("a2 b1 c1 d1 a2", "b1 c1 d1");
}

LEDGER_TEST(checkpoint_with_many_holes_gives_up_none)
{
	for (uint64_t i = 1; i <= HOLES_MAX + 10; i++)
		resume(2 * i, 2 * i);
	check("a1-3 a8199-8201", "a1 a3 a8199 -a8200 a8201");
}

LEDGER_TEST(hole_is_listed_after_a_second_or_at_once_when_behind)
{
	struct identity b = other_run(2);
	struct range holes[4];

	put("a3"); /* its beginning is history */
	ledger.since = 1;
	put("b3 b5");
	assert_int_equal(ledger_list_missing_ranges(&ledger, 5000, holes, 4),
			 0);
	assert_int_equal(ledger_list_missing_ranges(&ledger, 5999, holes, 4),
			 0);
	assert_int_equal(ledger_list_missing_ranges(&ledger, 6000, holes, 4),
			 2);
	assert_int_equal(ledger_list_missing_ranges(&ledger, 6000, holes, 1),
			 1);
	check_range(&holes[0], &b, 1, 2);
	check("?b1-2", "a3 b3 b5 ?b1-2");
	assert_int_equal(ledger_list_missing_ranges(&ledger, 6000, holes, 4),
			 0);
	put("behind");
	assert_int_equal(ledger_list_missing_ranges(&ledger, 6000, holes, 4),
			 1);
}

LEDGER_TEST(order_holds_back_only_the_run_with_a_hole)
{
	ledger.held_max = ORDERED;
	check("a9 a4 a6 !a7-8 b1", "b1");
	check("?a1-3", "-a1-3 a4");
	check("-a5 a1-10", "-a5 a6 !a7-8 a9 a10");
}

LEDGER_TEST(late_message_is_delivered_only_if_it_keeps_the_order)
{
	ledger.held_max = ORDERED;
	check("!a1-3 a2 a1 a4 a3", "!a1-3 a2 a4");
}

LEDGER_TEST(limits_of_bytes_and_runs_turn_holes_into_gaps)
{
	ledger.held_max = ORDERED;
	check("a2-5", "");
	ledger.held_max = ledger.held;
	check("a7", "!a1 a2-5");
	check("b2 c1", "!a6 a7 c1");
}

LEDGER_TEST(oldest_of_too_many_holes_becomes_a_gap)
{
	char text[16];

	for (int i = 0; i < HOLES_MAX; i++) {
		snprintf(text, sizeof text, "a%d", 2 * i + 1);
		check(text, text);
	}
	check("a9000", "a9000 !a2");
}

LEDGER_TEST(signed_messages_replace_unsigned_ones)
{
	struct sub_event e = parse_event(&(const char *){ "a1-2" });

	ledger.held_max = ORDERED;
	check("a1-3", "a1-3");
	memcpy(e.batch->key, KEY_A, sizeof KEY_A);
	assert_true(ledger_put(&ledger, &e));
	assert_true(ledger_put(&ledger, &e));
	assert_transcript("a1-2");
	batch_release(e.batch);
}

LEDGER_TEST(failed_allocation_is_an_error_or_a_gap)
{
	struct sub_event e = parse_event(&(const char *){ "a2" });
	long n = 0;

	ledger.held_max = ORDERED;
	for (;; n++) {
		bool good;

		scarce_after(n, false);
		good = ledger_put(&ledger, &e);
		if (scarce_end() == 0)
			break;
		assert_transcript(good ? "?a2*" : "");
		ledger_free(&ledger);
	}
	assert_compare(n, >, 0);
	check("a1", "a1 a2");
	batch_release(e.batch);
}

LEDGER_TEST(held_gap_omits_a_late_arrival)
{
	ledger.held_max = ORDERED;
	check("!a2-3 a3 a1", "a1 !a2 a3");
}

LEDGER_TEST(hole_inside_history_is_a_gap_when_ordered)
{
	ledger.held_max = ORDERED;
	check("<a1 a2 a4 <a3", "-a1 a2 <a3 a4");
}

static void order_runs(void)
{
	ledger.held_max = ORDERED;
	ledger.runs_max = 9;
}

LEDGER_TEST(runs_at_one_address_are_delivered_oldest_first)
{
	order_runs();
	check(">A1-2 >a1-3 B1 A1-2 b1 a1-2", "b1 a1-2");
	check("a3", "a3 A1-2 B1");
	check("B2", "B2");
	assert_null(ledger.with_holes);
}

LEDGER_TEST(later_run_follows_the_gap_of_an_earlier_one)
{
	struct range hole;

	order_runs();
	check(">a1-3 a1 A1 !A2 A3", "a1");
	assert_int_equal(ledger_list_missing_ranges(&ledger, 0, &hole, 1), 0);
	assert_int_equal(ledger_list_missing_ranges(&ledger, 1000, &hole, 1),
			 1);
	assert_int_equal(hole.first, 2);
	assert_int_equal(hole.last, 3);
	check("!a2-3", "!a2-3 A1 !A2 A3");
}

LEDGER_TEST(message_after_its_gap_is_dropped_once_a_later_run_has_begun)
{
	order_runs();
	check("!a1-2 A1", "!a1-2 A1");
	check("a1-3", "a3");
}

LEDGER_TEST(later_run_waits_for_messages_that_are_held_back)
{
	order_runs();
	check("a2 A1", "");
	check("a1", "a1 a2 A1");
}

LEDGER_TEST(limit_gives_up_only_runs_that_hold_up_messages)
{
	order_runs();
	check(">a1-2 >b1 A1", "");
	assert_true(ledger_limit(&ledger, 0));
	assert_transcript("!a1-2 A1");
}

LEDGER_TEST(expectations_end_when_the_source_may_have_forgotten_them)
{
	order_runs();
	check(">a1-2 A1 current", "");
	check("behind current", "A1");
}

LEDGER_TEST(forgotten_run_releases_its_successor)
{
	ledger.held_max = ORDERED;
	check(">a1 A1 b1", "!a1 A1 b1");
}

LEDGER_TEST(unordered_consumer_ignores_expectations)
{
	check(">a1-2 A1 a1", "A1 a1");
	assert_null(ledger.with_holes);
}

LEDGER_TEST(late_message_of_a_forgotten_run_is_delivered)
{
	check("a1 a3 b1 c1", "a1 a3 b1 !a2 c1");
	check("a2", "a2");
}
