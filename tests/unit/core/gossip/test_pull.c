#include "ages_fixture.h"

#include "base/rng.h"

#define WINDOW 256
#define WIDEST 262144
#define AUDITS_MS 1500 /* enough for a verdict */
#define LOST_AFTER_MS 30000
#define LAST ((unsigned long long)SEQ_MAX)

/* What was asked of that link in the last step, in one frame. */
static const struct range_list *asked(const struct fixture *f, uint8_t slot)
{
	assert_int_equal(said_count(f, slot, MSG_GET_DATA), 1);
	return &said_to(f, slot, MSG_GET_DATA, 0)->get_data.ranges;
}

static unsigned wants(const struct fixture *f)
{
	return f->node->g.wants.n;
}

static struct fixture *fixture_with_runs(unsigned runs_max, unsigned links)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.runs_max = runs_max;
	fixture_relink(f, links);
	return f;
}

/* One message each of that many runs, from other_run(first) on; free it. */
static struct range *range_of_each(unsigned first, size_t n)
{
	struct range *v = calloc(n, sizeof *v);

	assert_non_null(v);
	for (unsigned i = 0; i < n; i++)
		v[i] = (struct range){ other_run(first + i), 1, 1 };
	return v;
}

/* --- R9: when it is asked for -------------------------------------------- */

/* The one that is to send it from now on gets in turn what comes otherwise. */
STORY(what_does_not_come_by_itself_is_asked_for, 3,
      "0 sends a1; 2 has a1-4; no ask; after 300 ask 2 a2-4 live;"
      "count asks 1; 0 sends a5; sent 2; 2 sends a3 recovery;"
      "count recovered 1");

STORY(what_comes_in_time_is_not_asked_for, 3,
      "2 has a1-3; jump 250; 0 sends a1-3; count wants 0; quiet 60000 ask");

/* Two of the slowest link's round trips, within limits. */
TEST(how_long_it_waits_follows_the_round_trips)
{
	static const int rtt[] = { 0, 49, 80, 250, 499, 900, 5000 };
	static const int to1[] = { 100, 100, 160, 500, 998, 1000, 1000 };
	struct fixture *f = fixture_with_links(3);

	for (unsigned i = 0; i < COUNT_OF(rtt); i++) {
		char run = (char)('a' + i);

		play(f, "rtt 1 %d; rtt 2 %d", rtt[i], rtt[i] / 3);
		play(f, "0 has %c1; after %d ask 0 %c1", run, to1[i], run);
		play(f, "0 sends %c1 recovery", run);
	}
	fixture_free(f);
}

/* That is history: no reason to be sent the run from now on. */
STORY(what_a_new_neighbor_holds_is_asked_for_at_once, 2,
      "0 sends a2; 1 holds a1-5 b3; ask 1 a1 a3-5 b3 old;"
      "0 sends a6; sent none");

/* --- R10: whom it is asked of -------------------------------------------- */

STORY(the_next_announcer_is_asked_after_two_round_trips, 3,
      "rtt 0 30; rtt 1 30; rtt 2 240; 0 has a1-9; 1 has a1-9;"
      "after 480 ask x a1-9; after 480 ask y a1-9");

/* It may have been slow once, or hold back its Liveliness Replies. One that
 * alone has it and is that slow would only send it twice. */
STORY(a_slow_link_holds_up_no_other, 2,
      "rtt 0 8000; rtt 1 8000; 0 has a1-9; 1 has a1-9;"
      "after 1000 ask x a1-9; after 4000 ask y a1-9;"
      "quiet 16000 ask; by 1000 ask");

STORY(who_answers_gets_the_time_to_go_on, 2,
      "0 has a1-60; 1 has a1-60; after 300 ask x a1-60;"
      "quiet 290 ask; x sends a1-8 recovery;"
      "quiet 290 ask; x sends a9-16 recovery;"
      "quiet 290 ask; x sends a17-24 recovery;"
      "quiet 290 ask; x sends a25-32 recovery;"
      "quiet 290 ask; x sends a33-40 recovery;"
      "quiet 290 ask; x sends a41-48 recovery;"
      "after 360 ask y a49-60"); /* it stopped */

/* A large message is as good a sign of life as many small ones. */
STORY(who_answers_with_large_messages_does_as_well, 2,
      "size 40000; 0 has a1-9; 1 has a1-9; after 300 ask x a1-9;"
      "quiet 290 ask; x sends a1 recovery; quiet 290 ask; x sends a2 recovery;"
      "quiet 290 ask; x sends a3 recovery; by 600 ask y a4-9");

/* One message now and then would hold up the others. */
STORY(who_trickles_is_asked_no_longer, 2,
      "0 has a1-60; 1 has a1-60; after 300 ask x a1-60;"
      "quiet 290 ask; x sends a1 recovery; after 10 ask y a2-60");

TEST(a_transfer_over_a_full_line_is_requested_once)
{
	struct fixture *f = fixture_with_links(2);

	play(f, "0 has a1; after 300 ask 0 a1; 1 has a1");
	for (int i = 0; i < 100; i++)
		play(f, "0 trickles; quiet 1000 ask; 1 answers");
	play_all(f, "by 3000 ask 1 a1");
}

STORY(a_slow_sender_is_replaced_if_the_line_has_room, 2,
      "0 has a1; after 300 ask 0 a1; 1 has a1; 0 trickles; quiet 310 ask;"
      "1 answers; by 300 ask 1 a1");

STORY(what_the_parent_is_sending_slowly_is_not_requested, 2,
      "0 sends a1; 0 trickles; 1 has a2; quiet 1500 ask; 1 answers;"
      "0 trickles; quiet 1500 ask; by 2000 ask 1 a2");

STORY(history_has_more_time_on_slow_links, 2,
      "rtt 0 500; 0 holds a1; ask 0 a1; 1 holds a1; after 3000 ask 1 a1");

STORY(what_others_bring_is_no_answer_of_his, 3,
      "0 has a1-9; 1 has a1-9; after 300 ask x a1-9;"
      "quiet 200 ask; 2 sends a1; after 100 ask y a2-9");

/* And of the rest the first one is asked still. */
STORY(who_has_not_got_it_is_followed_by_the_next_at_once, 3,
      "0 has a1-9; 1 has a1-9; 2 has a1-9; after 300 ask x a1-9;"
      "x lacks a4-6; ask y a4-6; owes x 6; y lacks a4-6; ask z a4-6");

STORY(however_much_it_brought_before, 2,
      "0 has a1-60; 1 has a1-60; by 300 ask x a1-60;"
      "x sends a1-20 recovery; x lacks a21-60; ask y a21-60");

STORY(a_lost_link_is_followed_by_the_next_at_once, 3,
      "0 has a1-9; 1 has a1-9; by 300 ask x a1-9; x drops; ask y a1-9");

STORY(a_lost_link_that_was_not_asked_yet_changes_nothing, 3,
      "1 has a1-9; 2 has a1-9; quiet 100 ask; 1 drops; after 200 ask 2 a1-9");

/* When nobody answers: once more after 1, 2, 4 ... 30 s. */
TEST(who_does_not_answer_is_asked_less_and_less_often)
{
	static const int pause[] = { 1000,  2000,  4000,  8000,
				     16000, 30000, 30000, 30000 };
	struct fixture *f = fixture_with_links(3);

	play(f, "1 has a1; 2 has a1; by 300 ask");
	for (unsigned i = 0; i < COUNT_OF(pause); i++)
		play(f, "ask x a1; by 300 ask y a1; after %d ask",
		     300 + pause[i]);
	play_all(f, "count lost 0");
}

/* Not Found by itself makes no haste. */
STORY(not_found_of_what_was_not_asked_hurries_nobody, 3,
      "1 has a1-5; 2 lacks a1-1000;" /* it announced nothing */
      "1 lacks a6-1000; after 300 ask 1 a1-5");

/* --- windows ------------------------------------------------------------- */

TEST(of_one_link_256_messages_are_asked_at_a_time)
{
	struct fixture *f = fixture_with_links(1);
	struct identity a = other_run(1);
	uint64_t upto = WINDOW;

	hear_all_range(f, 0, &a, 1, 1000);
	check_only(asked(f, 0), &a, 1, WINDOW);
	for (uint64_t i = 1; i <= 1000; i++) {
		assert_true(hear_recovery(f, 0, &a, i));
		if (said(f, MSG_GET_DATA) != NULL) {
			assert_int_equal(asked(f, 0)->n, 1);
			assert_int_equal(asked(f, 0)->v[0].first, upto + 1);
			upto = asked(f, 0)->v[0].last;
		}
		assert_true(upto >= i && upto - i <= WINDOW);
		if (node_deadline_ms(f->node) <= f->now) {
			step_kind(f, EV_TICK);
			assert_null(said(f, MSG_GET_DATA));
		}
	}
	assert_int_equal(upto, 1000); /* without a pause */
	assert_int_equal(wants(f), 0);
	assert_true(stats(f).getdata_sent <= 8);
	fixture_free(f);
}

TEST(many_small_ranges_share_the_window)
{
	struct fixture *f = fixture_with_links(1);
	struct range *v = calloc(RANGES_MAX, sizeof *v);
	struct identity a = other_run(1);

	assert_non_null(v);
	for (unsigned i = 0; i < RANGES_MAX; i++)
		v[i] = (struct range){ a, 10 * i + 1, 10 * i + 3 };
	/* Otherwise the messages would count as so large that few of them may
	 * overtake the first. */
	f->node->g.store.bytes_max = 1 << 30;
	hear_all(f, 0, v, RANGES_MAX, false);
	assert_int_equal(asked(f, 0)->n, 86); /* 85 x 3 + 1 */
	assert_int_equal(f->node->g.links[0].asked, WINDOW);
	for (unsigned i = 0; i < RANGES_MAX; i++)
		for (uint64_t k = 1; k <= 3; k++) {
			assert_true(hear_recovery(f, 0, &a, 10 * i + k));
			assert_true(f->node->g.links[0].asked <= WINDOW);
		}
	assert_int_equal(wants(f), 0);
	free(v);
	fixture_free(f);
}

STORY(a_full_window_does_not_keep_others_from_being_asked, 2,
      "0 holds a1-1000; 0 has b1; 1 has b1; by 300 ask 1 b1");

/* What a neighbor was asked for, and answers. */
struct queue {
	struct range v[1024];
	unsigned n;
};

static void queue_asked(const struct fixture *f, uint8_t slot, struct queue *q)
{
	const struct message *m;

	for (size_t k = 0; (m = said_to(f, slot, MSG_GET_DATA, k)) != NULL; k++)
		for (size_t i = 0; i < m->get_data.ranges.n; i++) {
			assert_true(q->n < COUNT_OF(q->v));
			q->v[q->n++] = m->get_data.ranges.v[i];
		}
}

static void queue_step(struct queue *q)
{
	if (q->v[0].first++ < q->v[0].last)
		return;
	q->n--;
	memmove(q->v, q->v + 1, q->n * sizeof *q->v);
}

static void queue_all(const struct fixture *f, uint8_t links, struct queue *q)
{
	for (uint8_t i = 0; i < links; i++)
		queue_asked(f, i, &q[i]);
}

/* Neighbors that have it all answer in turn, one message each, until they had
 * nothing to do for a second in all. */
static void let_all_answer(struct fixture *f, uint8_t links, struct queue *q,
			   unsigned *came)
{
	for (unsigned pauses = 0; pauses < 100;) {
		bool answered = false;

		for (uint8_t i = 0; i < links; i++) {
			const struct range *r = &q[i].v[0];

			if (q[i].n == 0)
				continue;
			hear_recovery(f, i, &r->run, r->first);
			assert_true(f->node->g.links[i].asked <= WINDOW);
			queue_step(&q[i]);
			came[i]++;
			answered = true;
			queue_all(f, links, q);
		}
		if (answered)
			continue;
		pauses++;
		f->now += 10;
		step_kind(f, EV_TICK);
		queue_all(f, links, q);
	}
}

/* A newcomer's history comes from all its neighbors, each message from one. */
TEST(several_announcers_share_what_is_large)
{
	enum { LINKS = 4, SEQS = 5000 };
	struct fixture *f = fixture_with_links(LINKS);
	struct queue *q = calloc(LINKS, sizeof *q);
	unsigned came[LINKS] = { 0 }, sum = 0;

	assert_non_null(q);
	for (uint8_t i = 0; i < LINKS; i++) {
		play(f, "%u holds a1-%d", i, SEQS);
		queue_all(f, LINKS, q);
	}
	let_all_answer(f, LINKS, q, came);
	for (uint8_t i = 0; i < LINKS; i++) {
		assert_true(came[i] > SEQS / LINKS / 2);
		sum += came[i];
	}
	assert_int_equal(sum, SEQS);
	free(q);
	play_all(f, "count duplicates 0; count wants 0");
}

/* One that fell far behind asks for much that has left all stores. */
TEST(what_is_not_found_makes_room_for_what_follows)
{
	enum { GONE = 20 * WINDOW };
	struct fixture *f = fixture_with_links(1);
	int64_t begin = f->now;

	play(f, "0 holds a1-%d", GONE + WINDOW);
	for (int i = 1; i <= GONE; i += WINDOW) {
		play(f, "ask 0 a%d-%d", i, i + WINDOW - 1);
		play(f, "0 lacks a%d-%d", i, i + WINDOW - 1);
		if (said(f, MSG_GET_DATA) == NULL)
			play(f, "by 1000 ask");
	}
	play(f, "ask 0 a%d-%d", GONE + 1, GONE + WINDOW);
	assert_int_equal(f->now, begin);
	fixture_free(f);
}

/* --- what nobody has ----------------------------------------------------- */

/* Plays the story, and expects the next loss only after `ms`. */
static struct fixture *loses_after(unsigned links, const char *story,
				   int64_t ms)
{
	struct fixture *f = fixture_with_links(links);

	play(f, "%s", story);
	assert_false(loses_within(f, ms));
	assert_true(loses_within(f, AUDITS_MS));
	return f;
}

/* A late arrival is still delivered, and a new offer is taken. */
TEST(a_hole_is_lost_when_its_announcers_have_denied_it)
{
	play_all(loses_after(3,
			     "1 has a1-9; 2 has a1-9; 0 sends a1 a5 a9;"
			     "1 lacks a1-9; 2 lacks a1-9; no ask",
			     0),
		 "lost a2-4 a6-8; count lost 6; count wants 0; 0 sends a3;"
		 "0 sends a3 known; 1 has a1-9; count wants 3");
}

STORY(but_not_while_one_of_them_does_not_answer, 3,
      "1 has a1-3; 0 sends a1 a3; by 300 ask; 1 lacks a2; 0 lacks a2;"
      "quiet 60000 lost; 2 sends a2 recovery; quiet 60000 lost;"
      "count lost 0");

/* It may come back. */
TEST(after_the_loss_of_a_neighbor_a_hole_stays_for_30_seconds)
{
	play_all(loses_after(3, "1 has a2; 0 sends a1 a3; 1 drops", 29999),
		 "lost a2");
}

/* It is requested in pieces of 256. */
TEST(a_wide_hole_is_told_once)
{
	play_all(loses_after(1,
			     "0 has a2-1999; 0 sends a1 a2000; by 300 ask;"
			     "0 lacks a2-1999",
			     0),
		 "lost a2-1999; count lost 1998");
}

/* It was said while this peer was there, and history is not. */
TEST(news_from_before_the_first_message_is_lost_like_a_hole)
{
	struct fixture *f = fixture_with_links(3);

	hear_stamp(f, 4, -500, 0);
	play(f, "0 sends a10; 2 holds a1-4; ask 2 a1-4; 2 lacks a1-4;"
		"1 has a5-9; by 300 ask; 1 lacks a5-9");
	assert_true(loses_within(f, AUDITS_MS));
	play_all(f, "lost a5-9; count lost 5");
}

/* Not for ever: who announces it is believed again. */
STORY(what_is_not_between_messages_is_dropped_in_silence, 3,
      "0 sends a10; 1 has a11-15 b1-9; by 300 ask; 1 lacks a1-20 b1-20;"
      "count wants 0; quiet 60000 lost; count lost 0; count records 1;"
      "1 has a11; by 300 ask 1 a11");

/* A run in as many pieces as are kept: 10, 20, 30 ... */
static struct fixture *fixture_full_of_pieces(void)
{
	struct fixture *f = fixture_with_links(3);
	struct identity a = other_run(1);

	for (uint64_t i = 1; i <= RANGES_SPANS_MAX; i++)
		assert_true(hear_recovery(f, 0, &a, 10 * i));
	return f;
}

/* One more piece, and its oldest hole closes. */
TEST(a_hole_that_closes_for_want_of_room_is_lost_at_once)
{
	play_all(fixture_full_of_pieces(),
		 "1 has a12-14 a22-24; no lost; 0 sends a20000 recovery;"
		 "lost a11-19; count lost 9; by 300 ask 1 a22-24");
}

/* --- holes that nobody announced ----------------------------------------- */

TEST(a_hole_is_not_asked_for_and_is_lost_after_the_timeout)
{
	play_all(loses_after(3, "1 sends a1; pass 1000; 2 sends a5",
			     LOST_AFTER_MS - 1),
		 "lost a2-4; count asks 0");
}

TEST(so_is_one_whose_bringer_is_gone)
{
	play_all(loses_after(2, "0 sends a1; - sends a4", LOST_AFTER_MS - 1),
		 "lost a2-3");
}

TEST(a_hole_may_still_be_filled)
{
	struct fixture *f = fixture_with_links(2);

	play(f, "0 sends a1 a3");
	assert_false(loses_within(f, 25000));
	play(f, "1 has a2; by 300 ask 1 a2; 1 sends a2");
	assert_false(loses_within(f, 2 * LOST_AFTER_MS));
	fixture_free(f);
}

STORY(a_hole_that_closes_in_time_is_not_asked_for, 2,
      "0 sends a1 a4; 1 sends a3; 0 sends a2; count wants 0;"
      "quiet 60000 ask");

/* It has no consumer. It still passes on what arrives late. */
TEST(a_peer_that_only_publishes_reports_no_hole)
{
	struct fixture *f = fixture_with_links(2);

	f->node->g.guarantee.sends_only = true;
	play(f, "0 sends a5 a7 a9");
	assert_false(loses_within(f, LOST_AFTER_MS / 2));
	assert_non_null(f->node->g.audit.runs); /* the holes are still open */
	play(f, "1 sends a6; sent 0");
	assert_false(loses_within(f, 2 * LOST_AFTER_MS));
	assert_null(f->node->g.audit.runs);
	fixture_free(f);
}

/* A busy link is behind what others announce: no reason to ask. */
TEST(what_its_feeder_will_bring_is_not_asked_for)
{
	struct fixture *f = fixture_with_links(3);

	play(f, "0 sends a1; 1 has a2-90");
	for (int i = 2; i <= 20; i++)
		play(f, "quiet 200 ask; 0 sends a%d", i);
	/* What it has left out it will not bring; and when it stops, the rest
	 * is asked for. */
	play_all(f, "0 sends a31; by 300 ask 1 a21-30; by 300 ask 1 a32-90");
}

STORY(an_announced_hole_is_asked_of_its_announcer_first, 3,
      "0 sends a1 a5; 1 has a3; by 300 ask 1 a3");

/* --- 2^53 ---------------------------------------------------------------- */

TEST(the_widest_hole_is_one_loss)
{
	struct fixture *f = fixture_with_links(2);

	play(f, "0 sends a1 a%llu; count wants 0", LAST);
	assert_true(loses_within(f, LOST_AFTER_MS + AUDITS_MS));
	play(f, "lost a2-%llu; count lost %llu", LAST - 1, LAST - 2);
	fixture_free(f);
}

TEST(the_widest_range_costs_its_newest_part)
{
	struct fixture *f = fixture_with_links(2);

	play(f, "0 has a1-%llu b1-%d; count wants 2", LAST, WIDEST);
	play(f, "by 300 ask; owes 0 %d; 1 holds a1-%llu", WINDOW, LAST);
	/* 0 was asked for the first of it. */
	play(f, "ask 1 a%llu-%llu; count records 0", LAST - WIDEST + 1 + WINDOW,
	     LAST - WIDEST + 2 * WINDOW);
	play(f, "0 lacks a1-%llu b1-%llu; 1 lacks a1-%llu", LAST, LAST, LAST);
	play_all(f, "count wants 0");
}

/* With a large one, messages far behind an announcement are requested at once.
 */
static struct fixture *with_small_store(struct fixture *f)
{
	f->node->g.store.bytes_max = 1 << 20;
	return f;
}

TEST(of_a_wide_hole_only_the_newest_part_is_asked_for)
{
	struct fixture *f = with_small_store(fixture_with_links(2));

	play(f, "0 sends a1; 1 has a2-1000000; 0 sends a1000101; no lost;"
		"by 300 ask");
	assert_int_equal(asked(f, 1)->v[0].first, 1000001 - WIDEST);
	fixture_free(f);
}

/* --- catch_up = no ------------------------------------------------------- */

static struct fixture *without_history(void)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.catch_up = false;
	fixture_relink(f, 3);
	return f;
}

TEST(what_was_said_before_is_not_fetched)
{
	struct fixture *f = without_history();

	hear_stamp(f, 50, -500, 0);
	play_all(f, "0 holds a1-50; quiet 60000 ask; 0 sends a50 known;"
		    "0 sends a51; 0 has a52; by 300 ask"); /* but news is */
}

TEST(what_others_hold_beyond_that_is_fetched)
{
	struct fixture *f = without_history();

	hear_stamp(f, 50, -500, 0);
	play_all(f, "1 holds a1-50; no ask; 2 holds a1-60; ask 2 a51-60;"
		    "0 holds b1-3; ask 0 b1-3");
}

TEST(what_counts_as_known_is_not_asked_for)
{
	struct fixture *f = without_history();

	play(f, "0 has a5-20");
	hear_stamp(f, 10, -500, 0);
	play_all(f, "by 300 ask 0 a11-20");
}

/* --- what makes no sense, or too much of it ------------------------------ */

TEST(of_my_own_messages_nobody_tells_me)
{
	struct fixture *f = fixture_with_links(2);

	play(f, "publish; 1 has me1; count rejected 0; count wants 0");
	/* I never published those; the others count. */
	play(f, "1 has me1-2 me1-%llu a1; count rejected 1; count wants 1",
	     LAST);
	play_all(f, "1 holds me1-2; count rejected 2; no ask");
}

TEST(a_run_that_was_only_announced_has_no_record)
{
	struct fixture *f = fixture_with_runs(10, 2);

	for (unsigned i = 0; i < 100; i++) {
		struct identity a = other_run(i);

		if (i < 10) {
			assert_true(hear_new(f, 0, &a, 1));
			continue;
		}
		hear_range(f, 1, MSG_HAVE, &a, 1, 5);
		hear_range(f, 1, MSG_NOT_FOUND, &a, 1, 5);
	}
	for (unsigned i = 0; i < 10; i++) {
		struct identity a = other_run(i);

		assert_false(hear_new(f, 0, &a, 1));
	}
	play_all(f, "count records 10");
}

/* The limit is one of each link; others are believed as ever. */
TEST(thousands_of_ranges_are_a_bounded_matter)
{
	enum { MAX = 2000 };
	struct fixture *f = fixture_with_runs(MAX, 3);

	for (unsigned frame = 0; frame < 20; frame++) {
		struct range *v =
			range_of_each(10 + frame * RANGES_MAX, RANGES_MAX);

		hear_ranges(f, 1, MSG_HAVE, v, RANGES_MAX);
		free(v);
		assert_true(wants(f) <= MAX);
		/* One rejection a frame, once it is too much. */
		assert_int_equal(stats(f).rejected, frame < 2 ? 0 : frame - 1);
	}
	play(f, "count wants %d; count records 0; 0 sends a1; 2 has a1-4", MAX);
	play(f, "count wants %d; by 300 ask 2 a2-4 too", MAX + 1);
	play_all(f, "1 drops; count wants 1"); /* it goes as it came */
}

TEST(many_pieces_of_one_run_are_a_bounded_matter)
{
	struct fixture *f = fixture_with_links(3);
	struct range *v = calloc(RANGES_MAX, sizeof *v);
	struct identity a = other_run(1);

	assert_non_null(v);
	assert_true(hear_new(f, 0, &a, 1));
	for (unsigned frame = 0; frame < 10; frame++) {
		for (unsigned i = 0; i < RANGES_MAX; i++) {
			uint64_t seq = 10 * (frame * RANGES_MAX + i) + 5;

			v[i] = (struct range){ a, seq, seq + 3 };
		}
		hear_ranges(f, 1, MSG_HAVE, v, RANGES_MAX);
		assert_true(wants(f) <= WANTS_PER_RUN);
	}
	assert_int_equal(stats(f).rejected, 10);
	/* Messages come as ever, and are not forgotten. */
	for (uint64_t i = 2; i <= 3000; i++)
		assert_true(hear_new(f, 0, &a, i));
	assert_int_equal(stats(f).duplicates, 0);
	assert_int_equal(stats(f).lost, 0);
	free(v);
	fixture_free(f);
}

/* Everybody tells of the same, in steps of his own. */
static void hear_of_all_in_steps(struct fixture *f, const struct identity *run,
				 uint64_t last)
{
	enum { LINKS = 12, STEP = 120 };

	for (uint64_t k = 0; k * STEP < last; k++)
		for (uint8_t i = 0; i < LINKS; i++) {
			uint64_t upto = (k + 1) * STEP - 10u * i;
			uint64_t told = k * STEP - (k > 0 ? 10u * i : 0);

			hear_range(f, i, MSG_HAVE, run, told + 1, upto);
		}
}

/* It is wanted, as others have it, and not lost. */
TEST(a_hole_has_its_place_however_much_was_announced)
{
	struct fixture *f = fixture_with_links(12);
	struct identity a = other_run(1);

	assert_true(hear_new(f, 0, &a, 1));
	hear_of_all_in_steps(f, &a, 20000);
	assert_true(wants(f) >= WANTS_PER_RUN - 2);
	assert_true(hear_new(f, 0, &a, 20002));
	assert_int_equal(effect_count(f, EF_LOST), 0);
	fixture_free(f);
}

/* A newcomer among tens of thousands of runs wants all it may of a neighbor,
 * when two messages come in the wrong order. */
TEST(a_hole_has_its_place_however_many_runs_were_announced)
{
	enum { MAX = 100 };
	struct fixture *f = fixture_with_runs(MAX, 2);
	struct range *v = range_of_each(10, MAX);

	hear_all(f, 1, v, MAX, false);
	free(v);
	play(f, "count wants %d", MAX);
	play_all(f, "1 sends a1 a3; no lost; 0 sends a2");
}

/* Nobody says it again, and nobody need be asked to. */
TEST(what_was_refused_is_wanted_when_there_is_room)
{
	enum { LINKS = 12, UPTO = 18000 };
	struct fixture *f = fixture_with_links(LINKS);
	struct queue *q = calloc(LINKS, sizeof *q);
	struct identity a = other_run(1);
	unsigned came[LINKS] = { 0 };

	assert_non_null(q);
	hear_of_all_in_steps(f, &a, UPTO);
	assert_true(stats(f).rejected > 0);
	let_all_answer(f, LINKS, q, came);
	assert_int_equal(stats(f).delivered, UPTO);
	assert_int_equal(stats(f).duplicates, 0);
	free(q);
	fixture_free(f);
}

/* A frame may name the same holes a thousand times: it is read to a limit. */
TEST(ranges_over_many_holes_cost_little)
{
	struct fixture *f = fixture_with_links(2);
	struct range *v = calloc(RANGES_MAX, sizeof *v);

	assert_non_null(v);
	for (int i = 1; i <= 200; i++)
		play(f, "0 sends a%d recovery", 2 * i);
	for (unsigned i = 0; i < RANGES_MAX; i++)
		v[i] = (struct range){ other_run(1), 1, 400 };
	hear_ranges(f, 1, MSG_HAVE, v, 40);
	play(f, "count wants 200; count rejected 0");
	hear_ranges(f, 1, MSG_HAVE, v, RANGES_MAX);
	free(v);
	play_all(f, "count wants 200; count rejected 1");
}

/* What is too wide for a window can still be cut. */
TEST(a_run_full_of_wide_pieces_is_asked_for_all_the_same)
{
	enum { PIECES = WANTS_PER_RUN, WIDE = WINDOW + 2 };
	struct fixture *f = with_small_store(fixture_with_links(5));
	struct identity a = other_run(1);

	assert_true(hear_new(f, 0, &a, 1));
	for (uint64_t i = 0; i < PIECES; i++) {
		uint64_t first = 2 + (2 * i + 1) * WIDE;

		hear_range(f, (uint8_t)(1 + i % 4), MSG_HAVE, &a, first,
			   first + WIDE - 1);
	}
	for (uint64_t i = 1; i <= 4; i++)
		assert_true(hear_new(f, 0, &a, 2 + i * PIECES / 2 * WIDE));
	assert_int_equal(effect_count(f, EF_LOST), 0);
	assert_compare(wants(f), >=, WANTS_PER_RUN);
	assert_true(wait_said(f, MSG_GET_DATA, 10000));
	fixture_free(f);
}

TEST(who_never_answers_leaves_a_bounded_number_of_pieces)
{
	struct fixture *f = fixture_with_links(8);
	struct identity a = other_run(1);
	unsigned most = 0;

	for (uint8_t i = 0; i < 8; i++)
		for (uint64_t k = 0; k < 1600; k += 2)
			hear_range(f, i, MSG_HAVE, &a, k * WIDEST + 1,
				   (k + 1) * WIDEST);
	for (unsigned i = 0; i < 2000; i++) {
		(void)wait_said(f, MSG_GET_DATA, 1000);
		most = wants(f) > most ? wants(f) : most;
	}
	assert_true(most <= WANTS_PIECES);
	fixture_free(f);
}

TEST(a_choked_peer_prunes_each_link_that_goes_on_sending)
{
	struct fixture *f = fixture_with_links(2);
	struct identity run = other_run(0);

	assert_true(hear_new(f, 0, &run, 1));
	output_slow(f, true);
	for (uint64_t seq = 2; seq <= 3; seq++) {
		assert_true(hear_new(f, 1, &run, seq));
		assert_int_equal(said_count(f, 1, MSG_PRUNE), 1);
		assert_null(said(f, MSG_GRAFT));
	}
	fixture_free(f);
}

TEST(what_is_announced_to_a_choked_peer_is_bounded)
{
	enum { MAX = 100 };
	struct fixture *f = fixture_with_runs(MAX, 1);

	output_slow(f, true);
	for (unsigned i = 0; i < 50; i++) {
		struct range *v = range_of_each(MAX * i, MAX);

		assert_int_equal(link_up(f, 1000 + i), 1);
		hear_ranges(f, 1, MSG_HAVE, v, MAX);
		link_down(f, 1, DOWN_RESET);
		free(v);
	}
	assert_true(wants(f) <= LINK_SLOTS * MAX);
	fixture_free(f);
}

TEST(what_a_neighbor_announces_beyond_the_limit_is_wanted_as_others_come)
{
	enum { MAX = 100 };
	struct fixture *f = fixture_with_runs(MAX, 2);
	struct range *v = range_of_each(0, 2 * MAX);

	hear_ranges(f, 1, MSG_HAVE, v, 2 * MAX);
	play(f, "count wants %d; by 300 ask", MAX);
	hear_ranges(f, 1, MSG_NOT_FOUND, v, MAX);
	play(f, "count wants 0; by 101 ask; count wants %d", MAX);
	free(v);
	fixture_free(f);
}

/* Then its link is asked to say it again, by a getData for nothing. */
TEST(who_said_more_than_can_wait_is_asked_again_when_there_is_room)
{
	enum { MAX = 8192, ALL = 80000, EACH = 800 };
	struct fixture *f = fixture_with_runs(MAX, 2);
	struct range *v = range_of_each(0, ALL);

	for (unsigned i = 0; i < ALL; i += EACH)
		hear_ranges(f, 1, MSG_HAVE, v + i, EACH);
	assert_int_equal(f->node->g.links[1].backlog.n, 65536);
	while (f->node->g.links[1].backlog.n > 0) {
		for (unsigned i = 0; i < ALL; i += EACH)
			hear_ranges(f, 1, MSG_NOT_FOUND, v + i, EACH);
		f->now += 100;
		step_kind(f, EV_TICK);
	}
	for (unsigned i = 0; i < ALL; i += EACH)
		hear_ranges(f, 1, MSG_NOT_FOUND, v + i, EACH);
	free(v);
	play(f, "count wants 0; by 60000 ask 1");
	assert_false(said_to(f, 1, MSG_GET_DATA, 0)->get_data.has_id);
	fixture_free(f);
}

/* --- in the end it is all there ------------------------------------------ */

#define RUNS 2
#define SEQS 300
#define LINKS 4

/* Neighbors that hold some messages, announce them, and mostly answer. */
struct swarm {
	struct fixture *f;
	struct rng r;
	bool held[LINK_SLOTS][RUNS][SEQS + 1];
	bool wrong; /* they do what they should not */
	unsigned links;
	struct queue open[LINK_SLOTS]; /* asked of them */
};

static unsigned draw(struct swarm *w, unsigned below)
{
	return (unsigned)rng_below(&w->r, below);
}

static void swarm_note(struct swarm *w)
{
	for (uint8_t i = 0; i < LINK_SLOTS; i++) {
		struct queue *q = &w->open[i];

		if (q->n > COUNT_OF(q->v) / 2)
			q->n = 0; /* never answered */
		queue_asked(w->f, i, q);
	}
}

static void swarm_announce(struct swarm *w, uint8_t slot)
{
	struct range v[RUNS * SEQS];
	size_t n = 0;

	for (unsigned run = 0; run < RUNS; run++)
		for (uint64_t k = 1; k <= SEQS; k++) {
			if (!w->held[slot][run][k])
				continue;
			if (k > 1 && w->held[slot][run][k - 1])
				v[n - 1].last = k;
			else
				v[n++] = (struct range){ other_run(run), k, k };
		}
	hear_all(w->f, slot, v, n, false);
	swarm_note(w);
}

static void swarm_link(struct swarm *w)
{
	uint8_t slot = link_up(w->f, 1000 + w->links++);

	swarm_note(w);
	for (unsigned run = 0; run < RUNS; run++)
		for (uint64_t k = 1; k <= SEQS; k++)
			w->held[slot][run][k] = draw(w, 3) == 0;
	w->open[slot].n = 0;
	swarm_announce(w, slot);
}

/* It gets a message and says so, or sends it. */
static void swarm_new(struct swarm *w, uint8_t slot)
{
	unsigned run = draw(w, RUNS);
	struct identity id = other_run(run);
	uint64_t seq = 1 + draw(w, SEQS);

	w->held[slot][run][seq] = true;
	if (draw(w, 2) == 0)
		hear_range(w->f, slot, MSG_HAVE, &id, seq, seq);
	else
		hear_as(w->f, slot, &id, seq, draw(w, 2) ? 0 : FRAME_RECOVERY);
	swarm_note(w);
}

static void swarm_answer(struct swarm *w, uint8_t slot)
{
	struct queue *q = &w->open[slot];
	bool held = false;
	struct range r;

	if (q->n == 0)
		return;
	r = q->v[0];
	queue_step(q);
	for (unsigned run = 0; run < RUNS; run++) {
		struct identity id = other_run(run);

		held |= identity_equal(&id, &r.run) && r.first <= SEQS &&
			w->held[slot][run][r.first];
	}
	if (held)
		hear_recovery(w->f, slot, &r.run, r.first);
	else
		hear_range(w->f, slot, MSG_NOT_FOUND, &r.run, r.first, r.first);
	swarm_note(w);
}

static void swarm_lie(struct swarm *w, uint8_t slot)
{
	struct identity id = other_run(draw(w, RUNS + 1));
	uint64_t first = 1 + draw(w, SEQS), last = first + draw(w, SEQS);
	enum message_type type = draw(w, 2) ? MSG_HAVE : MSG_NOT_FOUND;

	if (w->wrong)
		hear_range(w->f, slot, type, &id, first, last);
	swarm_note(w);
}

/* The audit gives up nothing until its pings are answered. */
static void swarm_show_life(struct swarm *w, uint8_t slot)
{
	if (w->f->node->n.links[slot].pinging)
		answer_ping(w->f, slot);
	else
		link_event(w->f, slot, EV_HEARD);
	swarm_note(w);
}

static void swarm_time(struct swarm *w, int64_t ms)
{
	int64_t end = w->f->now + ms;

	while (node_deadline_ms(w->f->node) <= end) {
		if (node_deadline_ms(w->f->node) > w->f->now)
			w->f->now = node_deadline_ms(w->f->node);
		step_kind(w->f, EV_TICK);
		swarm_note(w);
		for (uint8_t i = 0; i < LINK_SLOTS; i++)
			if (w->f->node->n.links[i].up)
				swarm_show_life(w, i);
	}
	w->f->now = end;
}

/* What is covered is wanted no more. */
static void swarm_check(const struct swarm *w)
{
	struct gossip *g = &w->f->node->g;

	for (uint32_t i = 0; i < g->wants.n; i++) {
		const struct want *t = g->wants.heap[i];
		const struct origin *r = origins_find(&g->origins, &t->run->id);
		struct span common;

		assert_true(r == NULL || !ranges_overlap(&r->covered, t->first,
							 t->last, &common));
	}
}

static void swarm_step(struct swarm *w)
{
	uint8_t slot = (uint8_t)draw(w, LINKS);
	unsigned what = draw(w, 1000);

	if (!w->f->node->n.links[slot].up) {
		swarm_link(w);
	} else if (what < 5) {
		link_down(w->f, slot, DOWN_RESET);
		w->open[slot].n = 0;
		swarm_note(w);
	} else if (what < 15) {
		output_slow(w->f, draw(w, 2) == 0);
		swarm_note(w);
	} else if (what < 100) {
		swarm_new(w, slot);
	} else if (what < 150) {
		swarm_lie(w, slot);
	} else if (what < 200) {
		swarm_time(w, draw(w, 2000));
	} else {
		swarm_answer(w, slot);
	}
	swarm_check(w);
}

/* From now on everybody answers. */
static void swarm_settle(struct swarm *w)
{
	output_slow(w->f, false);
	swarm_note(w);
	for (unsigned i = 0; i < 300; i++) {
		for (uint8_t k = 0; k < LINK_SLOTS; k++)
			while (w->f->node->n.links[k].up && w->open[k].n > 0)
				swarm_answer(w, k);
		swarm_time(w, 500);
	}
}

static void swarm_play(uint64_t seed, bool wrong)
{
	struct swarm *w = calloc(1, sizeof *w);
	struct origins *o;

	assert_non_null(w);
	w->f = fixture_with_links(0);
	w->wrong = wrong;
	o = &w->f->node->g.origins;
	rng_init(&w->r, seed);
	for (unsigned i = 0; i < 4000; i++)
		swarm_step(w);
	swarm_settle(w);
	for (unsigned run = 0; run < RUNS; run++) {
		struct identity id = other_run(run);
		const struct origin *r = origins_find(o, &id);

		assert_non_null(r);
		for (uint8_t i = 0; i < LINK_SLOTS; i++)
			for (uint64_t k = 1; k <= SEQS; k++)
				assert_true(!w->f->node->n.links[i].up ||
					    !w->held[i][run][k] ||
					    ranges_has(&r->covered, k));
	}
	assert_int_equal(wants(w->f), 0);
	fixture_free(w->f);
	free(w);
}

TEST(what_any_neighbor_has_comes_in_the_end)
{
	for (uint64_t seed = 1; seed <= 10; seed++)
		swarm_play(seed, false);
}

TEST(also_when_they_say_what_is_not_so)
{
	for (uint64_t seed = 1; seed <= 10; seed++)
		swarm_play(seed, true);
}

/* A message from the middle of 2 .. 9, which link 1 announced, comes when only
 * `left` more allocations succeed. */
static struct fixture *take_with_memory_for(long left)
{
	struct fixture *f = fixture_with_links(2);
	struct identity a = other_run(1);
	struct letter l = letter_new(&a, 5, "text");
	struct event ev = { .kind = EV_MESSAGES,
			    .messages = { .v = batch_all(l.batch) } };

	assert_true(hear_new(f, 0, &a, 1)); /* the record is there */
	hear_range(f, 1, MSG_HAVE, &a, 2, 9);
	scarce_after(left, true);
	node_step(f->node, f->now, &ev, &f->fx);
	scarce_end();
	letter_free(&l);
	return f;
}

static void check_wanted(const struct fixture *f, uint64_t first, uint64_t last)
{
	assert_int_equal(wants(f), 1);
	assert_int_equal(f->node->g.wants.heap[0]->first, first);
	assert_int_equal(f->node->g.wants.heap[0]->last, last);
}

/* It is here already: without memory to cut it out of what is wanted, the rest
 * behind it is forgotten, and whoever announced it is asked to say it again. */
TEST(what_was_forgotten_for_want_of_memory_is_announced_again)
{
	struct fixture *f = take_with_memory_for(0);

	for (long left = 1; effect_count(f, EF_DELIVER) == 0; left++) {
		check_wanted(f, 2, 9); /* it did not even come */
		fixture_free(f);
		f = take_with_memory_for(left);
	}
	check_wanted(f, 2, 4);
	assert_true(f->node->g.links[1].missed);
	assert_false(f->node->g.links[0].missed);
	while (said_count(f, 1, MSG_GET_DATA) == 0 ||
	       said_to(f, 1, MSG_GET_DATA, 0)->get_data.ranges.n > 0)
		assert_true(tick_heard_until(f, EF_SAY, 20000));
	fixture_free(f);
}
