#include "story.h"

/* --- R7: who sends everything -------------------------------------------- */

STORY(the_first_link_and_no_other_is_to_send_everything, 0,
      "up 0; graft 0 all; count grafts 1;"
      "up 1; no graft; up 2; no graft; up 3; no graft; count grafts 1");

STORY(it_is_sent_everything_in_turn, 0,
      "publish; - sends a1; up 0; up 1;"
      /* what was known before, and what comes new */
      "publish; sent 0; 1 sends a2; sent 0; 1 sends b1; sent 0");

STORY(a_neighbor_without_neighbors_does_not_count_yet, 0,
      "up 0 alone; graft 0 all; pass 4999;"
      "up 1 alone; graft 1 all;" /* another island: they both wait */
      "up 2; graft 2 all; up 3; no graft");

STORY(after_five_seconds_it_counts, 0, "up 0 alone; pass 5000; up 1; no graft");

TEST(it_counts_as_soon_as_it_has_neighbors)
{
	struct fixture *f = fixture_with_links(0);
	struct message m = { .type = MSG_LIVELINESS_REPLY };

	play(f, "up 0 alone");
	m.liveliness_reply.id = number_id(0);
	m.liveliness_reply.neighbors = 3;
	hear(f, 0, &m);
	play_all(f, "up 1; no graft");
}

/* --- R11: Graft and Prune ------------------------------------------------ */

STORY(who_grafts_all_is_sent_all, 4,
      "3 sends a1; 2 grafts all; silence;"
      "3 sends a2; sent 02; 3 sends b1; sent 02");

/* Each costs a walk over all runs. */
STORY(who_grafts_all_all_the_time_is_obeyed_once_a_second, 3,
      "0 sends a1; 2 grafts all; 2 prunes a; 2 grafts all;"
      "0 sends a2; sent none; pass 1000; 2 grafts all; 0 sends a3; sent 2");

STORY(who_grafts_a_run_is_sent_that_run, 4,
      "3 sends a1 b1; 2 grafts a; silence;"
      "3 sends a2; sent 02; 3 sends b2; sent 0; count rejected 0");

STORY(who_prunes_a_run_only_hears_of_it, 4,
      "3 sends a1 b1; 0 prunes a; silence;" /* 3 is left, who brings it */
      "3 sends a2; sent none; 3 sends b2; sent 0; count rejected 0");

TEST(unknown_runs_are_one_rejection_and_nothing_more)
{
	struct fixture *f = fixture_with_links(3);
	struct identity *v = calloc(RUNS_MAX, sizeof *v);
	struct message m = { .type = MSG_GRAFT };

	assert_non_null(v);
	play(f, "0 sends a1");
	for (unsigned i = 0; i < RUNS_MAX; i++)
		v[i] = other_run(RUNS_MAX - i); /* the last one is known */
	m.graft.runs = (struct run_list){ v, RUNS_MAX - 1 };
	for (int i = 1; i <= 4; i++) {
		hear(f, 1, &m);
		play(f, "silence; count rejected %d; count records 1", i);
		m.type = m.type == MSG_GRAFT ? MSG_PRUNE : MSG_GRAFT;
	}
	m.graft.runs.n = RUNS_MAX;
	hear(f, 1, &m);
	play_all(f, "count rejected 5; eager a 01");
	free(v);
}

/* Its messages would otherwise wait for a Have each time. */
STORY(a_run_that_loses_its_last_link_gets_another, 3,
      "0 sends a1; eager a 0; 0 prunes a;"
      "graft x a; eager a x; count effects 1");

/* Whether its last link prunes it or is lost (R12). */
TEST(it_gets_one_that_announced_some_of_it)
{
	static const char *const ways[] = {
		"0 sends a1; 5 has a1; 0 prunes a; graft 5 a; eager a 5",
		"3 sends a1; 5 has a1; 3 drops; graft 5 a; eager a 05",
	};

	for (uint64_t seed = 1; seed < 40; seed++) {
		struct fixture *f = fixture_new(1);

		fixture_renew(f, seed);
		join(f, NULL, 0);
		for (unsigned i = 0; i < 8; i++)
			link_up(f, i);
		play_all(f, ways[seed % 2]);
	}
}

/* I2: the neighbor hears of what is new. */
STORY(without_another_link_there_is_nobody_to_graft, 1,
      "0 sends a1; 0 prunes a; silence;"
      "publish; - sends a2; by 100 tell 0 a2");

STORY(an_idle_run_needs_no_link, 3,
      "0 sends a1; pass 60000; 0 prunes a; silence");

/* --- R8: first messages and duplicates ----------------------------------- */

/* The one that brings the run brings what follows, too. */
STORY(a_first_message_makes_every_link_eager, 4,
      "3 sends a1 spread; sent 012; eager a 0123; 2 sends a2; sent 01");

STORY(a_duplicate_is_answered_with_a_prune, 4,
      "3 sends a1 spread; 2 sends a1 spread known; prune 2 a;"
      "count effects 2; eager a 013; 3 sends a2; sent 01; count prunes 1");

STORY(my_own_run_has_a_tree_like_any_other, 3,
      "publish; sent 012; 1 sends me1 spread known; prune 1 me;"
      "publish; sent 02");

/* Copies that were under way do not ask for a Prune each. */
STORY(copies_within_a_second_are_pruned_once, 3,
      "0 sends a1-10; 1 sends a1 known; prune 1 a;"
      "jump 100; 1 sends a2 known; no prune;"
      "jump 899; 1 sends a9 known; no prune;"
      "jump 1; 1 sends a10 known; prune 1 a; count prunes 2");

STORY(two_links_are_pruned_within_a_second, 3,
      "0 sends a1; 1 sends a1 known; prune 1 a; 2 sends a1 known; prune 2 a");

STORY(who_was_grafted_since_may_be_pruned_again, 2,
      "0 sends a1; 1 sends a1 known; 1 grafts a; eager a 01;"
      "1 sends a1 known; prune 1 a; eager a 0");

/* Two links that both bring a run are first in turn. */
STORY(who_feeds_a_run_is_not_pruned_for_being_second, 3,
      "0 sends a1; 1 sends a2-3; count prunes 0;"
      "0 sends a2 known; prune 1 a; 0 sends a3 known; silence;"
      "count prunes 1; eager a 0");

STORY(but_for_being_late_it_is, 3,
      "0 sends a1; pass 200; 0 sends a2; 1 sends a3; pass 200;"
      "0 sends a4; pass 200;" /* it goes on, without 3 */
      "0 sends a3 known; prune 0 a; eager a 1");

STORY(who_has_stopped_feeding_a_run_is_replaced_by_who_does, 3,
      "0 sends a1; pass 1000; 1 sends a2; sent 0;"
      "0 sends a2 known; prune 0 a; eager a 1");

/* What was under way when a link was told off is news like any other, but
 * nothing follows: pruned as well, the parent would leave the run without any.
 */
STORY(who_was_told_off_is_not_relied_upon, 3,
      "0 sends a1; 1 sends a1 known; prune 1 a;"
      "pass 500;" /* longer than the parent feeds it without a message */
      "1 sends a2; 0 sends a2 known; silence; eager a 0;"
      /* Later it may have been grafted by others: then it counts. */
      "pass 1000; 1 sends a3; 0 sends a3 known; prune 0 a");

STORY(a_parent_that_prunes_us_is_replaced_at_once, 3,
      "0 sends a1 spread; eager a 012;"
      "1 has a1; 1 prunes a;" /* sent by us, for all we know */
      "2 prunes a; 2 has a1;" /* it has a way of its own */
      "silence; 0 prunes a; graft 2 a; eager a 2");

STORY(a_copy_that_was_asked_for_is_not_pruned, 3,
      "0 sends a1; 1 has a2-3; by 300 ask;"
      "0 sends a2-3;" /* both come otherwise */
      "1 sends a2 recovery known; silence; eager a 01;"
      /* Not as an answer it is. */
      "1 sends a3 known; prune 1 a");

/* Else who flags everything could not be told to stop. */
STORY(a_recovery_that_was_never_asked_for_is_pruned, 3,
      "0 sends a1; 1 sends a1 recovery known; prune 1 a");

STORY(a_recovery_asked_for_long_ago_is_pruned, 3,
      "1 has a1; by 300 ask; 0 sends a1;"
      "jump 59999; 1 sends a1 recovery known; silence;"
      "jump 1; 1 sends a1 recovery known; prune 1 a");

/* --- R12: a link goes ---------------------------------------------------- */

STORY(what_came_over_a_lost_link_is_grafted_elsewhere, 4,
      "3 sends a1; 0 sends b1; 3 drops; graft x a; eager a 0x; eager b 0;"
      /* Grafted it is, once: the next loss is none of its business. */
      "up 9; 3 drops; no graft");

STORY(what_is_left_without_a_link_gets_one_too, 2,
      "publish; 1 prunes me; 0 drops; eager me 1; publish; sent 1");

STORY(new_runs_go_along_another_link_then, 3,
      "1 drops; - sends a1; sent 0;" /* 0 is still there */
      "up 1; 0 drops; - sends b1; sent x");

STORY(idle_runs_wait_for_a_have, 4,
      "3 sends a1; pass 1000; 3 sends b1; pass 59500;"
      "3 drops; graft x b; eager a 0");

/* Every run once, in lists that a frame can hold (the fixture encodes each
 * of them). */
TEST(many_runs_are_grafted_in_few_frames)
{
	enum { RUNS = 2500 };
	struct fixture *f = fixture_with_links(2);
	size_t named = 0, frames;

	for (unsigned i = 0; i < RUNS; i++) {
		struct identity a = other_run(i);

		assert_true(hear_new(f, 1, &a, 1));
	}
	link_down(f, 1, DOWN_RESET);
	frames = said_count(f, 0, MSG_GRAFT);
	assert_int_equal(frames, 3);
	for (size_t i = 0; i < frames; i++)
		named += said_to(f, 0, MSG_GRAFT, i)->graft.runs.n;
	assert_int_equal(named, RUNS);
	fixture_free(f);
}

STORY(when_the_last_link_goes_nobody_is_told, 1,
      "0 sends a1; 0 drops; no graft; up 1; graft 0 all;"
      "publish; sent 0; - sends a2; sent 0");

/* --- Flow: a neighbor that takes no more --------------------------------- */

STORY(a_full_link_gets_nothing_until_it_has_drained, 3,
      "1 grafts all; publish; sent 012; 1 full;"
      "publish; sent 02; 0 sends a1 spread; sent 2; 0 sends a2; sent 2;"
      "1 grafts all; 1 grafts a; 0 sends a3; sent 2;"
      "quiet 2000 tell;"
      "1 drained; tell 1 all me1-2 a1-3");

STORY(after_that_it_only_hears_of_messages, 2,
      "0 sends a1 spread; 1 full; pass 1000; 1 drained; 1 grafts a;"
      "0 sends a2; sent none; by 100 tell 1 a2");

STORY(for_a_minute_after_it_was_full_the_last_time, 2,
      "0 sends a1 spread; 1 full; pass 30000; 1 full; count effects 1;"
      "1 drained; pass 59999; 1 grafts a; eager a 0;"
      "pass 1; 1 grafts a; eager a 01; 0 sends a2; sent 1");

/* New runs do not wait for it, either. */
STORY(its_runs_are_grafted_elsewhere, 3,
      "0 sends a1; 1 sends b1; eager b 01; 0 full; graft x a; eager a x;"
      "eager b 1; 2 drops; - sends c1; sent 1");

STORY(a_lazy_link_that_grafts_all_stays_lazy, 2,
      "1 full; 1 drained; 1 grafts all; 0 sends a1; sent none");

/* --- Flow: when we take no more ------------------------------------------ */

STORY(a_choked_peer_prunes_every_active_run_everywhere, 3,
      "0 sends c1; pass 60000; publish; 0 sends a1; 1 sends b1;"
      "slow; prune 0 a b; prune 1 a b; prune 2 a b;"
      "slow; silence"); /* no news */

STORY(it_still_passes_on_what_comes, 3,
      "1 sends a1; slow; 1 sends a2; sent 0; by 100 tell 2 a1-2");

STORY(it_asks_for_nothing_until_it_has_caught_up, 3,
      "1 has a1-5; slow; 1 has a6-9; 2 holds b1-400; no ask;"
      "quiet 100000 ask; fast; ask 1 a1-5 a6-9 too; ask 2 b1-256 too");

STORY(it_grafts_nothing_either, 3, "0 sends a1; slow; 0 drops; no graft");

/* --- how much hangs on a link -------------------------------------------- */

static void check_load(struct fixture *f, unsigned of0, unsigned of1)
{
	struct step s = fixture_step(f);

	assert_int_equal(tree_load(&s, 0), of0);
	assert_int_equal(tree_load(&s, 1), of1);
	assert_int_equal(tree_load(&s, 2), 0);
}

TEST(a_link_carries_as_many_active_runs_as_it_is_eager_for)
{
	struct fixture *f = fixture_with_links(3);

	check_load(f, 0, 0);
	play(f, "0 sends a1; pass 30000; 1 sends b1 c1");
	check_load(f, 3, 2);
	play(f, "pass 30000");
	check_load(f, 2, 2);
	play(f, "pass 30000");
	check_load(f, 0, 0);
	fixture_free(f);
}

/* --- R8: bulky messages --------------------------------------------------- */

STORY(a_bulky_first_message_does_not_cross_a_slow_transfer, 3,
      "1 grafts all; 1 trickles; 2 sends b1; sent 01;"
      "size 5000; 2 sends a1; sent 0; by 1000 tell 1 a1;"
      "1 trickles; 2 sends a2; sent 01");

TEST(a_bulky_message_is_not_returned_to_its_publisher)
{
	struct fixture *f = fixture_with_links(3);

	f->node->n.links[1].info.id = other_run(1);
	play_all(f, "1 grafts all; size 5000; 2 sends a1; sent 0;"
		    "2 sends a2; sent 0; 2 sends b1; sent 01");
}
