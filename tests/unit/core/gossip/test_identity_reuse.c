#include "ages_fixture.h"
#include "core/stream.h"

/* Neighbor 0 says that the own run had reached `seq` so many ms ago. */
static void hear_of_own(struct fixture *f, uint64_t seq, int64_t age_ms)
{
	struct run_ages a = { *node_run(f->node), 0, 1, { { seq, age_ms } } };

	hear(f, 0,
	     &(struct message){ .type = MSG_HAVE, .have.ages = { &a, 1 } });
}

static void assert_renamed(struct fixture *f, uint64_t first, uint64_t last)
{
	struct range again = effect_one(f, EF_RENAMED)->lost;

	assert_int_equal(again.first, first);
	assert_int_equal(again.last, last);
	assert_compare(node_run(f->node)->incarnation, >,
		       again.run.incarnation);
}

TEST(unused_identity_is_replaced_before_anything_is_published)
{
	struct fixture *f = start_with_ages(fixture_new(1));

	hear_of_own(f, 3, 0);
	assert_renamed(f, 1, 0);
	hear_of_own(f, 3, 0);
	assert_renamed(f, 1, 0);
	fixture_free(f);
}

TEST(later_run_at_the_address_is_overtaken_while_nothing_is_published)
{
	struct fixture *f = start_with_ages(fixture_new(1));
	struct run_ages a = { *node_run(f->node), 0, 1, { { 1, 0 } } };
	struct message m = { .type = MSG_HAVE, .have.ages = { &a, 1 } };

	a.run.incarnation += 9 * INCARNATION_STEP;
	hear(f, 0, &m);
	assert_compare(node_run(f->node)->incarnation, >, a.run.incarnation);
	play(f, "publish");
	a.run.incarnation += 9 * INCARNATION_STEP;
	hear(f, 0, &m);
	assert_int_equal(effect_count(f, EF_RENAMED), 0);
	fixture_free(f);
}

TEST(queue_that_the_first_neighbor_knew_too_early_is_repeated)
{
	struct fixture *f = fixture_new(1);

	fixture_relink(f, 0);
	play(f, "publish; publish; publish; pass 1000");
	link_up(f, 0);
	hear_of_own(f, 3, 1050);
	assert_int_equal(effect_count(f, EF_RENAMED), 0);
	hear_of_own(f, 2, 5000);
	assert_renamed(f, 1, 2);
	fixture_free(f);
}

static void hear_copy(struct fixture *f, struct batch *b)
{
	step(f, &(struct event){ .kind = EV_MESSAGES,
				 .messages = { .v = batch_all(b) } });
}

TEST(later_suspicion_needs_a_copy_with_another_body)
{
	struct fixture *f = start_with_ages(fixture_new(1));
	struct batch *other = batch_of(node_run(f->node), 3, 3, "other");
	struct slice same;

	play(f, "publish; publish; 0 has me1-2; pass 10000; publish");
	hear_of_own(f, 2, 99000);
	play(f, "no ask");
	hear_of_own(f, 3, 99000); /* the machine may have been paused */
	play(f, "ask 0 me3");
	assert_true(node_message(f->node, node_run(f->node), 3, &same));
	hear_copy(f, same.batch);
	assert_int_equal(effect_count(f, EF_RENAMED), 0);
	hear_copy(f, other);
	assert_renamed(f, 3, 3);
	batch_release(other);
	fixture_free(f);
}

TEST(acknowledged_messages_of_a_resumed_process_are_not_repeated)
{
	struct fixture *f = start_with_ages(fixture_new(1));

	play(f, "publish; publish; 0 has me1-2; pass 10000; publish");
	hear_of_own(f, 7, 0);
	assert_renamed(f, 3, 3);
	fixture_free(f);
}
