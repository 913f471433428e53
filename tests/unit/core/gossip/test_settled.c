#include "story.h"

#define HISTORY (3u << 20) /* bytes that are always kept, */
#define SLACK (2u << 20)   /* and that may still be under way */
#define MANY 800           /* messages: more than twice the history */

static struct fixture *fixture_with_large_ones(unsigned links)
{
	struct fixture *f = fixture_with_links(links);

	play(f, "size 10000");
	return f;
}

/* Like what a neighbor at full speed brings, all at one moment; and link 1 says
 * of each that it has it, too. */
static void settle(struct fixture *f, int first, int last)
{
	for (int seq = first; seq <= last; seq++)
		play(f, "0 sends a%d; 1 has a%d", seq, seq);
}

static struct origin *run_a(const struct fixture *f)
{
	struct identity a = other_run(1);
	struct origin *r = origins_find(&f->node->g.origins, &a);

	assert_non_null(r);
	return r;
}

/* What all have made way for what came later. */
static void check_history(const struct fixture *f)
{
	assert_in_range(stats(f).store_bytes, HISTORY - 11000, HISTORY + SLACK);
}

/* --- what goes ----------------------------------------------------------- */

TEST(what_all_have_makes_way_for_more)
{
	struct fixture *f = fixture_with_large_ones(2);

	settle(f, 1, 300);
	play(f, "count held 300; jump 3600000"); /* a pause is no room */
	settle(f, 301, MANY);
	check_history(f);
	assert_false(ranges_has(&run_a(f)->held, 1));
	assert_true(ranges_has(&run_a(f)->held, MANY));
	play_all(f, "1 sends a1 known"); /* as ever */
}

TEST(it_goes_bit_by_bit_when_that_is_said_at_once)
{
	struct fixture *f = fixture_with_large_ones(2);

	play(f, "0 sends a1-%d; 1 has a1-%d; count held %d", MANY, MANY, MANY);
	for (int seq = MANY + 1; seq < MANY + 20; seq++) {
		uint64_t held = stats(f).store_messages;

		play(f, "0 sends a%d", seq);
		assert_true(stats(f).store_messages + 64 > held);
	}
	check_history(f);
	fixture_free(f);
}

/* Asked whether all is taken, we neither send it again nor call it lost. */
TEST(mine_that_all_have_are_not_lost)
{
	struct fixture *f = fixture_with_large_ones(2);

	for (int seq = 1; seq <= MANY; seq++)
		play(f, "publish; 0 has me%d; 1 has me%d", seq, seq);
	check_history(f);
	play(f, "0 full; 0 drained; 1 full; 1 drained");
	step_kind(f, EV_SYNC);
	play_all(f, "count lost 0");
}

/* One that stays for long, like `tail -f log | peer --send`. */
TEST(nothing_is_kept_for_who_wants_no_history)
{
	struct fixture *f = fixture_with_large_ones(2);

	settle(f, 1, 100);
	play(f, "up 7 publisher");
	for (int seq = 101; seq <= MANY; seq++)
		play(f, "0 sends a%d; 1 has a%d; 2 has a%d", seq, seq, seq);
	check_history(f);
	fixture_free(f);
}

/* --- what stays ---------------------------------------------------------- */

TEST(what_comes_slowly_stays)
{
	struct fixture *f = fixture_with_large_ones(2);

	for (int seq = 1; seq <= MANY; seq++) {
		play(f, "jump 12"); /* 0.9 MB in a second */
		settle(f, seq, seq);
	}
	play(f, "count held %d", MANY);
	fixture_free(f);
}

TEST(a_large_message_has_its_time_as_well)
{
	struct fixture *f = fixture_with_links(2);

	play(f, "size %u", 1u << 20);
	for (int seq = 1; seq <= 20; seq++) {
		play(f, "jump 2000");
		settle(f, seq, seq);
	}
	play_all(f, "count held 20");
}

/* Also when it has what came after. */
TEST(what_somebody_may_lack_stays)
{
	struct fixture *f = fixture_with_large_ones(2);

	settle(f, 1, 10);
	play(f, "0 sends a11");
	settle(f, 12, MANY);
	play(f, "count held %d", MANY - 10);
	assert_true(ranges_has(&run_a(f)->held, 11));
	fixture_free(f);
}

/* What came together goes together. */
TEST(so_does_what_somebody_may_lack_in_part)
{
	struct fixture *f = fixture_with_large_ones(2);

	play(f, "0 sends a1-20 together; 1 has a1-10");
	settle(f, 21, MANY);
	play(f, "count held %d", MANY);
	fixture_free(f);
}

/* A little at a time is not told to all: nobody knows that we have it. */
TEST(what_others_were_not_told_of_stays)
{
	struct fixture *f = fixture_with_large_ones(2);

	for (int seq = 1; seq <= MANY; seq += 20) {
		settle(f, seq, seq + 19);
		play(f, "flush 0; pass 0");
	}
	assert_int_equal(run_a(f)->told, 0);
	play(f, "count held %d", MANY);
	fixture_free(f);
}

TEST(nothing_is_told_to_all_while_somebody_is_behind)
{
	struct fixture *f = fixture_with_large_ones(3);

	play(f, "2 full");
	settle(f, 1, MANY);
	assert_int_equal(run_a(f)->told, 0);
	play(f, "count held %d; 2 drained", MANY);
	settle(f, MANY + 1, 2 * MANY);
	assert_true(run_a(f)->told > MANY);
	fixture_free(f);
}

TEST(without_neighbors_all_stays_for_the_first)
{
	struct fixture *f = fixture_with_large_ones(0);

	for (int i = 0; i < MANY; i++)
		play(f, "publish");
	play(f, "count held %d", MANY);
	fixture_free(f);
}

/* Until it says what it has; from where we still hold is enough. */
TEST(all_stays_for_a_new_neighbor)
{
	struct fixture *f = fixture_with_large_ones(2);
	uint64_t held;

	settle(f, 1, MANY);
	held = stats(f).store_messages;
	play(f, "1 drops; up 7; jump 30000; 0 sends a%d-%d", MANY + 1,
	     2 * MANY);
	assert_int_equal(stats(f).store_messages, held + MANY);
	play(f, "1 has a%d-%d; 0 sends a%d", (int)run_a(f)->held.v[0].first,
	     2 * MANY, 2 * MANY + 1);
	assert_true(stats(f).store_messages < held + MANY);
	fixture_free(f);
}

/* All its neighbors lost it, and keep for it what it lacks. */
TEST(for_who_was_lost_all_stays_a_while)
{
	struct fixture *f = fixture_with_large_ones(3);

	settle(f, 1, MANY);
	play(f, "2 drops");
	settle(f, MANY + 1, 2 * MANY);
	play(f, "count held %d; jump 30000", 2 * MANY);
	settle(f, 2 * MANY + 1, 2 * MANY + 40);
	check_history(f);
	fixture_free(f);
}

/* --- who has what -------------------------------------------------------- */

static void check_has(const struct fixture *f, uint64_t of0, uint64_t of1)
{
	assert_int_equal(run_a(f)->neighbor_has[0], of0);
	assert_int_equal(run_a(f)->neighbor_has[1], of1);
}

TEST(who_brings_or_announces_it_has_it)
{
	struct fixture *f = fixture_with_links(2);

	play(f, "1 has a1-2; 0 sends a1-2");
	check_has(f, 2, 2);
	play(f, "0 sends a3; 1 sends a3 known");
	check_has(f, 3, 3);
	fixture_free(f);
}

TEST(what_was_lost_for_all_is_no_hole)
{
	struct fixture *f = fixture_with_links(2);

	settle(f, 1, 10);
	settle(f, 12, 20);
	check_has(f, 10, 10);
	assert_int_equal(ranges_add(&run_a(f)->covered, 11, 11, NULL), ERR_OK);
	play(f, "0 has a12-20; 1 has a12-20"); /* as they claim then, too */
	check_has(f, 20, 20);
	fixture_free(f);
}

TEST(older_ones_that_come_later_are_another_matter)
{
	struct fixture *f = fixture_with_links(2);

	settle(f, 100, 110); /* all that we hold */
	check_has(f, 110, 110);
	play(f, "0 sends a99 recovery");
	check_has(f, 99, 0);
	play(f, "1 has a99-110");
	check_has(f, 99, 110);
	fixture_free(f);
}

TEST(daemon_keeps_settled_messages)
{
	struct fixture *f = fixture_with_large_ones(2);

	f->config.gossip.keeps_all = true;
	settle(f, 1, MANY);
	play(f, "count held %d", MANY);
	fixture_free(f);
}

TEST(graceful_stop_of_a_neighbor_keeps_the_store_for_30_seconds)
{
	struct fixture *f = fixture_with_large_ones(3);

	hear_bye(f, 2);
	play(f, "jump 29999");
	settle(f, 1, MANY);
	play(f, "count held %d; jump 2", MANY);
	settle(f, MANY + 1, MANY + 20);
	check_history(f);
	fixture_free(f);
}
