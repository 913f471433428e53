#include "core/consumer/ledger.h"
#include "core/stream.h"

#include "ages_fixture.h"
#include "transcript.h"

#define AUDITS_MS 1500 /* enough for a verdict */
#define LOST_AFTER_MS 30000

/* After changes to f->config: a node whose user was given these by earlier
 * runs. */
static struct node *node_away(const struct fixture *f, const struct range *v,
			      size_t n, uint64_t since)
{
	struct node_options o = { .config = &f->config,
				  .self = number_id(SELF),
				  .taken = v,
				  .taken_count = n,
				  .taken_since = since };

	return node_new(&o);
}

/* It has one neighbor. */
static struct fixture *fixture_away(const struct range *v, size_t n,
				    uint64_t since)
{
	struct fixture *f = fixture_new(1);

	node_free(f->node);
	f->node = node_away(f, v, n, since);
	assert_non_null(f->node);
	join(f, NULL, 0);
	link_up(f, 1);
	return f;
}

TEST(only_the_rest_is_fetched_and_delivered)
{
	struct identity a = other_run(1);
	struct range r[2] = { { a, 1, 50 }, { a, 53, 60 } };
	struct fixture *f = fixture_away(r, 2, 0);

	hear_all_range(f, 0, &a, 1, 70);
	play(f, "ask 0 a51-52 a61-70");
	assert_false(hear_recovery(f, 0, &a, 50));
	assert_true(hear_recovery(f, 0, &a, 51));
	assert_true(hear_recovery(f, 0, &a, 61));
	fixture_free(f);
}

TEST(what_was_evicted_after_the_checkpoint_is_lost)
{
	struct range r = { other_run(1), 1, 50 };
	struct fixture *f = fixture_away(&r, 1, 0);

	hear_stamp(f, 61, 0, 60);
	play(f, "0 holds a61; 0 sends a61 recovery");
	assert_true(loses_within(f, AUDITS_MS));
	play_all(f, "lost a51-60");
}

static void put_into_ledger(void *ledger, const struct sub_event *e)
{
	assert_true(ledger_put(ledger, e));
}

/* What precedes the checkpoint's first range may be history. */
TEST(a_hole_in_a_run_that_no_neighbor_knows_is_a_gap_for_the_consumer)
{
	struct identity a = other_run(1);
	struct range r[2] = { { a, 5, 50 }, { a, 53, 60 } };
	struct fixture *f = fixture_away(r, 2, 0);
	struct ledger ledger = { .emit = transcribe, .runs_max = 10 };
	struct cursor c = { .put = put_into_ledger,
			    .ctx = &ledger,
			    .since_ms = START_MS };

	transcript[0] = '\0';
	for (size_t i = 0; i < COUNT_OF(r); i++)
		assert_true(ledger_restore_range(&ledger, &r[i]));
	assert_false(node_read(f->node, f->now, &c));
	assert_transcript("");
	assert_true(loses_within(f, AUDITS_MS));
	play(f, "lost a51-52; count lost 2");
	assert_false(node_read(f->node, f->now, &c));
	assert_transcript("-a1-4 !a51-52");
	ledger_free(&ledger);
	play_all(f, "0 holds a51-52; ask 0 a51-52; 0 sends a51-52 recovery");
}

TEST(such_a_hole_waits_for_a_silent_neighbor_and_for_a_lost_one)
{
	struct identity a = other_run(1);
	struct range r[2] = { { a, 1, 50 }, { a, 53, 60 } };
	struct fixture *f = fixture_away(r, 2, 0);

	play(f, "quiet 5000 lost; up 2; 0 drops");
	assert_false(loses_within(f, LOST_AFTER_MS / 2));
	assert_true(loses_within(f, LOST_AFTER_MS));
	play_all(f, "lost a51-52");
}

/* The first audit begins with the link, before the run's ages arrive. The
 * neighbor has not evicted the messages, so it may still receive them. */
TEST(a_hole_in_a_run_that_a_neighbor_knows_waits_for_lost_after)
{
	struct identity a = other_run(1);
	struct range r[2] = { { a, 1, 50 }, { a, 53, 60 } };
	struct fixture *f = fixture_away(r, 2, 0);
	struct ledger ledger = { .emit = transcribe, .runs_max = 10 };
	struct cursor c = { .put = put_into_ledger,
			    .ctx = &ledger,
			    .since_ms = START_MS };

	transcript[0] = '\0';
	for (size_t i = 0; i < COUNT_OF(r); i++)
		assert_true(ledger_restore_range(&ledger, &r[i]));
	hear_stamp(f, 60, -5000, 0);
	(void)loses_within(f, LOST_AFTER_MS / 2);
	assert_false(node_read(f->node, f->now, &c));
	assert_transcript("");
	(void)loses_within(f, LOST_AFTER_MS);
	assert_false(node_read(f->node, f->now, &c));
	assert_transcript("<a51-52");
	ledger_free(&ledger);
	fixture_free(f);
}

TEST(a_hole_beyond_the_ages_of_all_neighbors_is_lost)
{
	struct identity a = other_run(1);
	struct range r[2] = { { a, 1, 50 }, { a, 53, 60 } };
	struct fixture *f = fixture_away(r, 2, 0);

	hear_stamp(f, 40, -5000, 0);
	assert_false(loses_within(f, LOST_AFTER_MS / 2));
	assert_true(loses_within(f, LOST_AFTER_MS));
	play_all(f, "lost a51-52");
}

TEST(however_many_holes_there_are)
{
	enum { RUNS = 20, EACH = 1000 };
	struct range *v = calloc(RUNS * EACH, sizeof *v);
	struct fixture *f;

	assert_non_null(v);
	for (unsigned i = 0; i < RUNS * EACH; i++) {
		uint64_t seq = 2 * (i % EACH) + 1;

		v[i] = (struct range){ other_run(i / EACH), seq, seq };
	}
	f = fixture_away(v, RUNS * EACH, 0);
	assert_int_equal(stats(f).lost, 0);
	assert_true(loses_within(f, AUDITS_MS));
	assert_int_equal(stats(f).lost, RUNS * (EACH - 1));
	free(v);
	fixture_free(f);
}

TEST(of_a_run_that_began_since_then_all_is_wanted)
{
	struct identity old = other_run(1), young = other_run(1);
	struct fixture *f = fixture_away(NULL, 0, old.incarnation);

	young.incarnation++;
	f->now += 1000;
	hear_stamp(f, 8, -500, 7);
	hear_all_range(f, 0, &old, 8, 8);
	assert_true(hear_recovery(f, 0, &old, 8));
	hear_all_range(f, 0, &young, 9, 9);
	assert_true(hear_recovery(f, 0, &young, 9));
	assert_true(loses_within(f, LOST_AFTER_MS + AUDITS_MS));
	check_range(&effect_one(f, EF_LOST)->lost, &young, 1, 8);
	fixture_free(f);
}

TEST(no_more_runs_are_known_than_may_be)
{
	struct range r[10];
	struct fixture *f = fixture_new(1);

	for (unsigned i = 0; i < 10; i++)
		r[i] = (struct range){ other_run(i), 1, 5 };
	f->config.gossip.runs_max = 4;
	node_free(f->node);
	f->node = node_away(f, r, 10, 0);
	assert_int_equal(origins_count(&f->node->g.origins), 4);
	for (unsigned i = 0; i < 10; i++)
		assert_int_equal(origins_find(&f->node->g.origins, &r[i].run) !=
					 NULL,
				 i >= 6);
	fixture_free(f);
}

/* Else it would print again what it has forgotten. */
TEST(without_memory_for_all_of_it_there_is_no_node)
{
	struct fixture *f = fixture_new(1);
	struct identity a = other_run(1);
	struct range r[2] = { { a, 1, 50 }, { a, 53, 60 } };
	struct node *n = NULL;
	long left = 0;

	for (; n == NULL; left++) {
		scarce_after(left, false);
		n = node_away(f, r, 2, 0);
		assert_int_equal(scarce_end() > 0, n == NULL);
	}
	assert_true(left > 4);
	node_free(n);
	fixture_free(f);
}

/* R18: the run begins anew, but not what the user was given before. */
TEST(what_was_taken_stays_so_when_the_run_begins_to_sign)
{
	struct identity a = other_run(1);
	struct range r = { a, 1, 50 };
	struct fixture *f = fixture_away(&r, 1, 0);

	assert_true(hear_new(f, 0, &a, 51)); /* somebody else's */
	for (uint64_t seq = 51; seq >= 50; seq--) {
		struct letter l = letter_new(&a, seq, "signed");

		letter_sign(&l, KEY_A);
		hear_letter(f, 0, &l);
		letter_free(&l);
		assert_int_equal(effect_count(f, EF_DELIVER), seq == 51);
	}
	fixture_free(f);
}
