#include "node_fixture.h"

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

static const struct range_list *asked(const struct fixture *f, size_t nth)
{
	const struct message *m = said_to(f, 0, MSG_GET_DATA, nth);

	assert_non_null(m);
	return &m->get_data.ranges;
}

/* Whatever is asked for is not there; until a loss is told. */
static const struct range *lost(struct fixture *f)
{
	for (int i = 0; i < 100; i++) {
		const struct message *m = said_to(f, 0, MSG_GET_DATA, 0);

		if (effect_count(f, EF_LOST) > 0)
			return &effect_one(f, EF_LOST)->lost;
		if (m != NULL && m->get_data.ranges.n > 0) {
			struct range r = m->get_data.ranges.v[0];

			hear_ranges(f, 0, MSG_NOT_FOUND, &r, 1);
			continue;
		}
		f->now = node_deadline_ms(f->node);
		step(f, &(struct event){ .kind = EV_HEARD, .link = 0 });
		step_kind(f, EV_TICK);
	}
	return NULL;
}

TEST(only_the_rest_is_fetched_and_delivered)
{
	struct identity a = other_run(1);
	struct range r[2] = { { a, 1, 50 }, { a, 53, 60 } };
	struct fixture *f = fixture_away(r, 2, 0);

	hear_all_range(f, 0, &a, 1, 70);
	assert_int_equal(said_count(f, 0, MSG_GET_DATA), 2);
	check_only(asked(f, 0), &a, 51, 52);
	check_only(asked(f, 1), &a, 61, 70);
	assert_false(hear_recovery(f, 0, &a, 50));
	assert_true(hear_recovery(f, 0, &a, 51));
	assert_true(hear_recovery(f, 0, &a, 61));
	fixture_free(f);
}

TEST(what_nobody_has_of_it_is_told)
{
	struct identity a = other_run(1);
	struct range r[2] = { { a, 1, 50 }, { a, 53, 60 } };
	struct fixture *f = fixture_away(r, 1, 0);

	hear_all_range(f, 0, &a, 61, 61);
	assert_true(hear_recovery(f, 0, &a, 61));
	check_range(lost(f), &a, 51, 60);
	fixture_free(f);
	f = fixture_away(r, 2, 0); /* also between what was taken */
	check_range(lost(f), &a, 51, 52);
	fixture_free(f);
}

/* More than may be wanted of one link: others may have the rest. */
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
	assert_int_equal(f->node->g.wants.n, RUNS * (EACH - 1));
	free(v);
	fixture_free(f);
}

TEST(of_a_run_that_began_since_then_all_is_wanted)
{
	struct identity old = other_run(1), young = other_run(1);
	struct fixture *f = fixture_away(NULL, 0, old.incarnation);

	young.incarnation++;
	hear_all_range(f, 0, &old, 8, 8);
	assert_true(hear_recovery(f, 0, &old, 8));
	hear_all_range(f, 0, &young, 9, 9);
	assert_true(hear_recovery(f, 0, &young, 9));
	check_range(lost(f), &young, 1, 8);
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
