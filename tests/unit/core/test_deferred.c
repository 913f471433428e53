/* Messages that are sent before their commit, and their restored copies. */
#include "core/persist.h"

#include "ages_fixture.h"

static struct fixture *with_journal(void)
{
	struct fixture *f = fixture_new(1);

	node_free(f->node);
	f->node = node_new(&(struct node_options){ .config = &f->config,
						   .self = number_id(SELF),
						   .journaled = true });
	start(f);
	link_up(f, 0);
	link_up(f, 1);
	return f;
}

/* Returns the highest seq in the ages that the last step sent on that link. */
static uint64_t dated_to(const struct fixture *f, uint8_t slot)
{
	const struct run_ages *a;

	if (said_count(f, slot, MSG_HAVE) == 0)
		return 0;
	a = said_to(f, slot, MSG_HAVE, 0)->have.ages.v;
	return a->stamps[a->n - 1].seq;
}

TEST(a_copy_is_volatile_and_announced_on_every_link)
{
	struct fixture *f = with_journal();
	struct saved_batch copy = { .came_ms = f->now, .own = true };
	struct ev_restore ev = { .batch = &copy, .copy = true };
	struct identity run = number_id(SELF);

	run.incarnation--;
	play(f, "publish");
	for (uint64_t seq = 1; seq <= 2; seq++) {
		copy.v = batch_all(batch_of(&run, seq, seq, "x"));
		step(f, &(struct event){ EV_RESTORE, .restore = &ev });
		batch_release(copy.v.batch);
		assert_int_equal(dated_to(f, 0), seq);
		assert_int_equal(dated_to(f, 1), seq);
		assert_true(node_would_lose_on_crash(f->node, &run, seq));
	}
	fixture_free(f);
}

TEST(recent_ages_are_relayed_once_if_the_run_has_a_successor)
{
	struct fixture *f = with_journal();
	struct identity later = other_run(1);

	later.incarnation++;
	play(f, "0 sends a1");
	hear_stamp(f, 2, f->now - START_MS, 0);
	assert_int_equal(dated_to(f, 1), 0);
	assert_true(hear_new(f, 0, &later, 1));
	hear_stamp(f, 3, f->now - START_MS, 0);
	assert_int_equal(dated_to(f, 1), 3);
	hear_stamp(f, 3, f->now - START_MS, 0);
	assert_int_equal(dated_to(f, 1), 0);
	fixture_free(f);
}

TEST(an_own_message_is_volatile_until_a_commit_or_a_neighbor_has_it)
{
	struct fixture *f = with_journal();
	struct identity run = number_id(SELF), other = other_run(1);
	struct store_changes changes = { 0 };

	play(f, "0 sends a1; publish; publish; 0 has me1");
	assert_false(node_would_lose_on_crash(f->node, &other, 1));
	assert_false(node_would_lose_on_crash(f->node, &run, 1));
	assert_true(node_would_lose_on_crash(f->node, &run, 2));
	node_take_changes(f->node, &changes);
	assert_true(node_would_lose_on_crash(f->node, &run, 2));
	node_note_committed(f->node);
	assert_false(node_would_lose_on_crash(f->node, &run, 2));
	store_changes_free(&changes);
	fixture_free(f);
}
