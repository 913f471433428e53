#include "story.h"

/* Of the Liveliness that went to this one link in the last step. */
static uint64_t nonce_for(const struct fixture *f, uint8_t slot)
{
	const struct message *m = said_to(f, slot, MSG_LIVELINESS, 0);

	assert_non_null(m);
	return m->liveliness.nonce;
}

/* Says whether all is taken by that. */
static bool answer(struct fixture *f, uint8_t slot, uint64_t nonce)
{
	struct message m = { .type = MSG_LIVELINESS_REPLY };

	m.liveliness_reply.nonce = nonce;
	m.liveliness_reply.id = number_id(slot);
	hear(f, slot, &m);
	return effect_count(f, EF_SYNCED) == 1;
}

static bool answer_now(struct fixture *f, uint8_t slot)
{
	return answer(f, slot, nonce_for(f, slot));
}

static void ask_whether_taken(struct fixture *f)
{
	step_kind(f, EV_SYNC);
}

TEST(nothing_published_is_taken_at_once)
{
	struct fixture *f = fixture_with_links(1);

	ask_whether_taken(f);
	assert_int_equal(effect_count(f, EF_SYNCED), 1);
	assert_null(said(f, MSG_LIVELINESS));
	fixture_free(f);
}

TEST(one_neighbor_that_answers_has_taken_all)
{
	struct fixture *f = fixture_with_links(3);
	uint64_t nonce[3];

	play(f, "publish");
	ask_whether_taken(f);
	for (uint8_t i = 0; i < 3; i++)
		nonce[i] = nonce_for(f, i);
	assert_false(answer(f, 0, nonce[1]));
	play(f, "0 drops"); /* it need not answer */
	assert_int_equal(effect_count(f, EF_SYNCED), 0);
	assert_true(answer(f, 1, nonce[1]));
	assert_false(answer(f, 2, nonce[2])); /* that is known */
	fixture_free(f);
}

/* From then on it gets everything as it is published. */
TEST(what_no_living_neighbor_got_is_sent_again)
{
	struct fixture *f = fixture_with_links(1);

	play(f, "publish; publish");
	ask_whether_taken(f);
	play(f, "0 drops; up 5; sent 0 recovery");
	assert_int_equal(sent_count(f, 0), 2);
	assert_true(answer_now(f, 0));
	play(f, "sent none; publish; sent 0 plain");
	ask_whether_taken(f);
	assert_true(answer_now(f, 0));
	play_all(f, "sent none");
}

/* At most 256 at a time, and a mebibyte. */
TEST(many_are_sent_again_in_portions)
{
	static const unsigned count[] = { 600, 5 }, bytes[] = { 0, 400000 };
	static const unsigned most[] = { 256, 3 };

	for (size_t i = 0; i < COUNT_OF(count); i++) {
		struct fixture *f = fixture_with_links(1);
		size_t again = 0;

		play(f, "size %u", bytes[i]);
		for (unsigned k = 0; k < count[i]; k++)
			play(f, "publish");
		ask_whether_taken(f);
		play(f, "0 drops; up 5");
		do {
			assert_in_range(sent_count(f, 0), 1, most[i]);
			again += sent_count(f, 0);
		} while (!answer_now(f, 0));
		assert_int_equal(again, count[i]);
		fixture_free(f);
	}
}

/* Each of them hears before the good-bye what is held of its own messages. */
TEST(who_left_after_it_said_what_it_has_is_not_missed)
{
	struct fixture *f = fixture_with_links(2);
	struct identity id = number_id(1);
	const struct message *m;

	play(f, "publish; publish; 0 has me1; 0 has me2 me9; 0 drops; 1 drops");
	ask_whether_taken(f);
	assert_int_equal(effect_count(f, EF_SYNCED), 1);
	link_up(f, 1);
	link_up(f, 2);
	assert_true(hear_new(f, 0, &id, 1) && hear_new(f, 1, &id, 2));
	step_kind(f, EV_STOP);
	assert_int_equal(said_count(f, 1, MSG_HAVE), 0);
	m = said_to(f, 0, MSG_HAVE, 0);
	assert_non_null(m);
	check_only(&m->have.ranges, &id, 1, 2);
	fixture_free(f);
}

/* A Have moves nothing: only who was sent it can have taken it. */
TEST(who_only_heard_of_it_has_not_taken_it)
{
	struct fixture *f = fixture_with_links(2);
	uint64_t nonce;

	play(f, "publish; 1 prunes me; publish; sent 0; by 100 tell 1 me2");
	ask_whether_taken(f);
	nonce = nonce_for(f, 0);
	assert_false(answer_now(f, 1)); /* the first one, which it got */
	assert_true(answer(f, 0, nonce));
	/* When 0 goes, 1 is sent what it lacks. */
	play(f, "publish");
	ask_whether_taken(f);
	assert_null(said_to(f, 1, MSG_LIVELINESS, 0));
	play(f, "0 drops; sent 1 recovery");
	assert_int_equal(sent_count(f, 1), 1);
	assert_true(answer_now(f, 1));
	fixture_free(f);
}

/* Who got 1 and 3 and not 2 has taken nothing for sure. */
TEST(who_was_left_out_in_between_is_sent_all_of_it_again)
{
	struct fixture *f = fixture_with_links(2);

	play(f, "publish; sent 01; 1 prunes me; publish; sent 0;"
		"1 grafts me; publish; sent 01; 0 drops");
	ask_whether_taken(f);
	assert_int_equal(sent_count(f, 1), 3);
	assert_true(answer_now(f, 1));
	fixture_free(f);
}

/* What its outbox did not take is not with it. */
TEST(a_full_link_proves_nothing_until_it_has_drained)
{
	struct fixture *f = fixture_with_links(1);
	uint64_t before, nonce;

	play(f, "publish");
	ask_whether_taken(f);
	before = nonce_for(f, 0);
	play(f, "0 full; sent none; 0 drained; sent 0");
	nonce = nonce_for(f, 0);
	assert_false(answer(f, 0, before));
	assert_true(answer(f, 0, nonce));
	fixture_free(f);
}

TEST(what_fell_out_of_the_store_is_lost_once)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.store_messages = 4;
	fixture_relink(f, 0);
	for (int i = 0; i < 10; i++)
		play(f, "publish");
	ask_whether_taken(f);
	for (unsigned i = 0; i < 2; i++) {
		play(f, "up %u; count lost 6", i);
		assert_int_equal(sent_count(f, 0), 4);
		if (i == 0)
			play(f, "0 drops");
	}
	assert_true(answer_now(f, 0));
	fixture_free(f);
}

/* --send asks now and then, and goes on publishing. */
TEST(what_is_said_meanwhile_is_not_sent_again)
{
	struct fixture *f = fixture_with_links(2);
	size_t again = 0;
	uint64_t nonce;

	play(f, "publish; 1 prunes me");
	for (int i = 0; i < 599; i++)
		play(f, "publish");
	play(f, "1 grafts me; publish; 0 drops");
	ask_whether_taken(f);
	do {
		nonce = nonce_for(f, 1);
		again += sent_count(f, 1);
		assert_true(again <= 601);
		play(f, "publish; 1 drained; sent none");
	} while (!answer(f, 1, nonce));
	ask_whether_taken(f);
	play(f, "sent none");
	assert_true(answer_now(f, 1));
	fixture_free(f);
}

/* Returns three links, of which only 0 is sent new messages. */
static struct fixture *with_one_tree_link(void)
{
	struct fixture *f = fixture_with_links(3);

	play(f, "publish; 0 has me1; 1 prunes me; 2 prunes me");
	return f;
}

TEST(frozen_neighbors_are_passed_over_until_they_answer)
{
	struct fixture *f = with_one_tree_link();
	uint64_t nonce;

	for (int i = 0; i < 2; i++) { /* asking again postpones nothing */
		play(f, "publish; sent 0");
		ask_whether_taken(f);
		assert_false(tick_heard_until(f, EF_SEND, 120));
	}
	assert_true(tick_heard_until(f, EF_SEND, 10));
	play(f, "sent 1 recovery");
	assert_true(tick_heard_until(f, EF_SEND, 250));
	assert_true(answer_now(f, 2));
	play(f, "publish");
	ask_whether_taken(f);
	play(f, "sent 2 recovery");
	nonce = nonce_for(f, 0);
	assert_true(answer(f, 0, nonce));
	play(f, "publish");
	ask_whether_taken(f);
	play_all(f, "sent none");
}

TEST(a_slow_link_costs_only_a_small_copy)
{
	struct fixture *f = with_one_tree_link();

	play(f, "rtt 0 400; size 20000; publish; publish; publish");
	ask_whether_taken(f);
	assert_false(tick_heard_until(f, EF_SEND, 1000));
	assert_false(tick_heard_until(f, EF_SEND, 50));
	play(f, "1 answers");
	assert_int_equal(sent_count(f, 1), 2);
	fixture_free(f);
}

TEST(a_full_uplink_costs_no_copy)
{
	struct fixture *f = with_one_tree_link();

	play(f, "size 60000; publish");
	ask_whether_taken(f);
	assert_false(tick_heard_until(f, EF_SEND, 3000));
	play(f, "1 answers; sent none; 2 answers; sent none");
	assert_false(tick_heard_until(f, EF_SEND, 20000));
	fixture_free(f);
}
