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
	assert_true(node_run(f->node)->incarnation > again.run.incarnation);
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

TEST(messages_that_a_neighbor_knew_too_early_are_repeated)
{
	struct fixture *f = start_with_ages(fixture_new(1));

	play(f, "publish; publish; publish; pass 1000");
	hear_of_own(f, 3, 1050);
	assert_int_equal(effect_count(f, EF_RENAMED), 0);
	hear_of_own(f, 2, 5000);
	assert_renamed(f, 1, 2);
	fixture_free(f);
}

TEST(acknowledged_messages_of_a_resumed_process_are_not_repeated)
{
	struct fixture *f = start_with_ages(fixture_new(1));

	play(f, "publish; publish; 0 has me1-2; pass 10000; publish");
	hear_of_own(f, 2, 99000); /* the machine was paused */
	assert_int_equal(effect_count(f, EF_RENAMED), 0);
	hear_of_own(f, 7, 0);
	assert_renamed(f, 3, 3);
	fixture_free(f);
}
