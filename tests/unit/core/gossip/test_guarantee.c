/* The loss reports of R21 and R22, on the virtual clock. */
#include "ages_fixture.h"

#define AUDITS_MS 1500 /* enough for a verdict */
#define LOST_AFTER_MS 30000
#define LONG_MS 100000

static struct fixture *two_neighbors(bool catch_up)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.catch_up = catch_up;
	return start_with_ages(f);
}

/* --- giving up --- */

TEST(only_messages_since_the_start_are_lost)
{
	struct fixture *f = two_neighbors(true);

	hear_stamp(f, 4, -2, 4);
	assert_false(loses_within(f, LONG_MS));
	hear_stamp(f, 9, -1, 9); /* within the rounding of two clocks */
	assert_true(loses_within(f, AUDITS_MS));
	play(f, "lost a5-9");
	assert_int_equal(said_to(f, 1, MSG_HAVE, 0)->have.ages.v->gone, 9);
	assert_false(loses_within(f, LONG_MS));
	fixture_free(f);
}

TEST(verdict_waits_for_every_neighbor_and_spares_what_is_offered)
{
	struct fixture *f = two_neighbors(true);

	hear_stamp(f, 9, 0, 9);
	assert_true(wait_said(f, MSG_LIVELINESS, AUDITS_MS));
	answer_ping(f, 0);
	play(f, "quiet %d lost", LONG_MS);
	link_up(f, 2);
	answer_ping(f, 1);
	play(f, "count lost 0; 2 holds a4-6");
	answer_ping(f, 2);
	play_all(f, "lost a1-3 a7-9");
}

TEST(verdict_waits_for_the_end_of_a_store_announcement)
{
	struct fixture *f = two_neighbors(true);

	play(f, "1 holds more");
	hear_stamp(f, 9, 0, 9);
	assert_false(loses_within(f, 10000));
	play(f, "1 holds");
	assert_true(loses_within(f, AUDITS_MS));
	fixture_free(f);
}

static void assert_lost_after_timeout(struct fixture *f)
{
	assert_false(loses_within(f, LOST_AFTER_MS - 1));
	assert_true(loses_within(f, AUDITS_MS));
	play_all(f, "lost a2");
}

TEST(hole_that_nobody_denies_is_lost_after_the_timeout)
{
	struct fixture *f = two_neighbors(true);

	play(f, "0 sends a1 a3");
	assert_lost_after_timeout(f);
}

TEST(timeout_runs_only_while_linked)
{
	struct fixture *f = two_neighbors(true);

	play(f, "0 sends a1 a3; 0 drops; 1 drops; quiet %d lost", LONG_MS);
	link_up(f, 2);
	assert_lost_after_timeout(f);
}

TEST(crashed_neighbor_delays_the_verdict)
{
	struct fixture *f = two_neighbors(true);

	play(f, "0 sends a1; 1 drops");
	hear_stamp(f, 2, 0, 2);
	assert_lost_after_timeout(f);
}

TEST(audit_continues_when_the_awaited_neighbor_stops)
{
	struct fixture *f = two_neighbors(true);

	hear_stamp(f, 9, 0, 9);
	assert_true(wait_said(f, MSG_LIVELINESS, AUDITS_MS));
	answer_ping(f, 0);
	hear_bye(f, 1);
	assert_true(loses_within(f, AUDITS_MS));
	fixture_free(f);
}

TEST(lost_messages_are_still_accepted_and_fetched)
{
	struct fixture *f = two_neighbors(true);

	hear_stamp(f, 9, 0, 9);
	assert_true(loses_within(f, AUDITS_MS));
	play_all(f, "1 sends a2; 0 sends a2 known; 1 holds a2-4; ask 1 a3-4");
}

/* --- catch_up = no --- */

TEST(messages_between_the_start_and_the_first_link_are_fetched)
{
	struct fixture *f = two_neighbors(false);

	hear_stamp(f, 4, -500, 0);
	hear_stamp(f, 9, 0, 0);
	play_all(f, "0 holds a1-9; ask 0 a5-9; 0 sends a5-9 recovery; 1 sends "
		    "a4 known");
}

TEST(consumer_with_an_earlier_start_fetches_skipped_messages)
{
	struct fixture *f = two_neighbors(false);

	hear_stamp(f, 2, -900, 0);
	hear_stamp(f, 4, -500, 0);
	play(f, "0 holds a1-4; quiet 1000 ask");
	step(f, &(struct event){ .kind = EV_SUBSCRIBE,
				 .since_ms = START_MS - 700 });
	play_all(
		f,
		"by 300 ask x a3-4; x sends a3-4 recovery known; count held 2");
}

/* --- sending ages --- */

TEST(ages_are_relayed_once_to_all_other_links)
{
	struct fixture *f = two_neighbors(true);

	play(f, "up 2");
	hear_stamp(f, 4, -500, 0);
	play(f, "tell 1; tell 2; no tell 0");
	hear_stamp(f, 4, -500, 0);
	play_all(f, "no tell");
}

TEST(fetched_message_keeps_its_age_and_ages_precede_ranges)
{
	struct fixture *f = two_neighbors(true);
	const struct run_ages *a;

	hear_stamp(f, 4, -500, 0);
	play(f, "0 sends a1-4 recovery; jump 100");
	link_up(f, 2);
	a = said_to(f, 2, MSG_HAVE, 0)->have.ages.v;
	assert_int_equal(a->n, 1);
	assert_int_equal(a->stamps[0].seq, 4);
	assert_int_equal(a->stamps[0].ms, f->now - START_MS + 499);
	check_only(&said_to(f, 2, MSG_HAVE, 1)->have.ranges, &a->run, 1, 4);
	fixture_free(f);
}

TEST(run_without_messages_is_named_for_a_week)
{
	struct fixture *f = two_neighbors(true);

	hear_stamp(f, 4, 3000 - INT64_C(7) * 24 * 3600 * 1000, 4);
	link_up(f, 2);
	assert_int_equal(said_to(f, 2, MSG_HAVE, 0)->have.ages.n, 1);
	play(f, "jump 2000");
	link_up(f, 3);
	assert_int_equal(said_to(f, 3, MSG_HAVE, 0)->have.ages.n, 0);
	assert_true(said_to(f, 3, MSG_HAVE, 0)->have.says_gone);
	fixture_free(f);
}

/* The number of runs that a neighbor would decode from that Have. */
static size_t decoded_ages(const struct message *m)
{
	struct batch *b = NULL;
	struct message got;
	size_t n;

	assert_int_equal(codec_encode(m, &b), ERR_OK);
	assert_int_equal(codec_open(b, b->first, &got), ERR_OK);
	n = got.have.ages.n;
	message_clear(&got);
	batch_release(b);
	return n;
}

TEST(ages_of_many_runs_are_split_into_valid_frames)
{
	struct fixture *f = two_neighbors(true);
	size_t named = 0;

	for (unsigned i = 0; i < 500; i++) {
		struct identity run = other_run(i);

		for (unsigned seq = 1; seq <= (i < 400 ? 1 : STAMPS_MAX);
		     seq++, f->now++)
			assert_true(hear_new(f, 0, &run, seq));
	}
	for (link_up(f, 2); said_count(f, 2, MSG_HAVE) > 0;
	     play(f, "2 drained"))
		named += decoded_ages(said_to(f, 2, MSG_HAVE, 0));
	assert_int_equal(named, 500);
	fixture_free(f);
}

TEST(evicted_history_is_given_up_without_waiting_for_neighbors)
{
	struct fixture *f = two_neighbors(true);

	play(f, "1 drops");
	hear_stamp(f, 4, -100, 4);
	assert_true(stats(f).auditing);
	play(f, "quiet %d lost", AUDITS_MS);
	assert_false(stats(f).auditing);
	fixture_free(f);
}

TEST(ages_count_on_a_link_that_is_read_to_its_end)
{
	struct fixture *f = two_neighbors(false);

	hear_bye(f, 0);
	hear_stamp(f, 4, -100, 0);
	assert_int_equal(said_to(f, 1, MSG_HAVE, 0)->have.ages.v->stamps[0].seq,
			 4);
	play(f, "0 sends a4 known; 1 sends a5"); /* only a5 is delivered */
	fixture_free(f);
}

TEST(seqs_from_before_a_new_address_are_history)
{
	struct fixture *f = two_neighbors(true);
	const struct run_ages *a;

	batch_release(publish(f, "x").batch);
	f->node->n.self.addr.ip[3]++;
	batch_release(publish(f, "x").batch);
	a = said_to(f, 0, MSG_HAVE, 0)->have.ages.v;
	assert_int_equal(a->stamps[0].seq, 1);
	assert_int_equal(a->stamps[0].ms, SEQ_MAX);
	assert_false(loses_within(f, LONG_MS));
	fixture_free(f);
}
