#include "ages_fixture.h"

/* --- the answer to a Look ------------------------------------------------ */

static struct msg_view look(struct fixture *f, const struct identity *origin,
			    uint64_t seq)
{
	struct msg_look m = { .names_message = origin != NULL, .seq = seq };
	static struct addr peers[LINK_SLOTS];
	struct msg_view view;

	if (origin != NULL)
		m.origin = *origin;
	node_view(f->node, f->now, &m, peers, &view);
	return view;
}

TEST(a_peer_names_itself_and_its_neighbors)
{
	struct fixture *f = fixture_with_links(3);
	struct msg_view view = look(f, NULL, 0);

	assert_true(identity_equal(&view.id, node_self(f->node)));
	assert_int_equal(view.count, 3);
	assert_int_equal(view.peers.n, 3);
	for (unsigned i = 0; i < 3; i++) {
		struct addr who = number_addr(i);

		assert_true(addr_equal(&view.peers.v[i], &who));
	}
	assert_false(view.holds_message);
	fixture_free(f);
}

TEST(it_tells_how_a_message_came)
{
	struct fixture *f = fixture_with_links(2);
	struct identity from = other_run(1);
	struct letter l = letter_new(&from, 1, "text");
	struct addr who = number_addr(1);
	struct msg_view view;

	assert_false(look(f, &from, 1).holds_message);
	hear_letter_as(f, 1, &l, 0, 4);
	f->now += 250;
	hear_letter_as(f, 0, &l, 0, 1); /* a copy changes nothing */
	view = look(f, &from, 1);
	assert_true(view.holds_message);
	assert_true(view.says_age);
	assert_int_equal(view.hops, 5);
	assert_int_equal(view.age_ms, 250);
	assert_true(addr_equal(&view.from, &who));
	assert_false(look(f, &from, 2).holds_message);
	letter_free(&l);
	fixture_free(f);
}

TEST(an_own_message_came_from_nobody)
{
	struct fixture *f = fixture_with_links(1);
	struct letter l = publish(f, "text");
	struct msg_view view = look(f, node_self(f->node), 1);

	assert_true(view.holds_message);
	assert_true(view.says_age);
	assert_int_equal(view.hops, 0);
	assert_true(addr_is_none(&view.from));
	letter_free(&l);
	fixture_free(f);
}

TEST(a_look_from_a_neighbor_is_in_its_place)
{
	struct fixture *f = fixture_with_links(1);
	struct message m = { .type = MSG_LOOK };

	hear(f, 0, &m);
	assert_int_equal(stats(f).rejected, 0);
	fixture_free(f);
}

/* --- receipts ------------------------------------------------------------ */

/* Returns up to which message of run a all from `seq` on were received. */
static uint64_t through(struct fixture *f, uint64_t seq)
{
	struct identity a = other_run(1);
	struct msg_view view = look(f, &a, seq);

	assert_true(view.says_through);
	return view.through;
}

TEST(receipt_ends_before_the_first_missing_message)
{
	struct fixture *f = fixture_with_links(1);

	assert_false(look(f, NULL, 0).says_through);
	assert_int_equal(through(f, 7), 6);
	play(f, "0 sends a1-3 a5-9");
	assert_int_equal(through(f, 1), 3);
	assert_int_equal(through(f, 4), 3);
	assert_int_equal(through(f, 6), 9);
	assert_int_equal(through(f, SEQ_MAX), SEQ_MAX - 1);
	play(f, "0 sends a4");
	assert_int_equal(through(f, 1), 9);
	fixture_free(f);
}

static struct fixture *with_small_store(void)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.store_messages = 10;
	fixture_relink(f, 3);
	return f;
}

TEST(receipt_includes_evicted_messages)
{
	struct fixture *f = with_small_store();
	struct identity a = other_run(1);

	play(f, "0 sends a1-100");
	assert_false(look(f, &a, 1).holds_message);
	assert_int_equal(through(f, 1), 100);
	play(f, "0 sends b1-100");
	assert_int_equal(through(f, 1), 100);
	fixture_free(f);
}

TEST(receipt_excludes_messages_that_were_given_up)
{
	struct fixture *f = with_small_store();

	play(f, "1 sends a1; pass 1000; 2 sends a5");
	assert_true(loses_within(f, 40000));
	play(f, "lost a2-4; 0 sends a6-100");
	assert_int_equal(through(f, 1), 1);
	assert_int_equal(through(f, 3), 2);
	assert_int_equal(through(f, 5), 100);
	fixture_free(f);
}

TEST(receipt_excludes_a_loss_that_the_audit_found)
{
	struct fixture *f = start_with_ages(fixture_new(1));

	hear_stamp(f, 9, -1, 9);
	assert_true(loses_within(f, 1500));
	play(f, "0 sends a10");
	assert_int_equal(through(f, 1), 0);
	assert_int_equal(through(f, 9), 8);
	assert_int_equal(through(f, 10), 10);
	fixture_free(f);
}

TEST(receipt_excludes_skipped_history)
{
	for (int ages = 0; ages < 2; ages++) {
		struct fixture *f = fixture_new(1);

		f->config.gossip.catch_up = false;
		if (ages)
			hear_stamp(start_with_ages(f), 50, -500, 0);
		else
			fixture_relink(f, 1);
		play(f, "0 holds a1-50; quiet 1000 ask; 0 sends a51-60");
		assert_int_equal(through(f, 1), 0);
		assert_int_equal(through(f, 50), 49);
		assert_int_equal(through(f, 51), 60);
		fixture_free(f);
	}
}

TEST(receipt_includes_no_hole_of_a_set_that_overflowed)
{
	struct fixture *f = with_small_store();
	struct identity a = other_run(1);
	const uint64_t last = 6 * RANGES_SPANS_MAX + 1;

	for (uint64_t seq = 1; seq <= last; seq += 2)
		assert_true(hear_new(f, 0, &a, seq));
	for (uint64_t seq = 2; seq < last; seq += 2)
		assert_int_equal(through(f, seq), seq - 1);
	assert_int_equal(through(f, last), last);
	fixture_free(f);
}

TEST(receipt_includes_no_hole_of_a_retired_run)
{
	struct fixture *f = fixture_new(1);
	struct identity a = other_run(1);

	f->config.gossip.runs_max = 16;
	fixture_relink(f, 1);
	play(f, "0 sends a1 a5");
	for (unsigned i = 2; i < 40; i++) {
		struct identity other = other_run(i);

		/* Runs with holes are retired last. */
		assert_true(hear_new(f, 0, &other, 1));
		assert_true(hear_new(f, 0, &other, 3));
	}
	assert_null(origins_find(&f->node->g.origins, &a));
	play(f, "0 sends a6");
	assert_int_equal(through(f, 2), 1);
	assert_int_equal(through(f, 6), 6);
	fixture_free(f);
}

TEST(peer_without_values_says_nothing_of_one)
{
	struct fixture *f = fixture_with_links(0);
	struct msg_look m = { .names_value = true, .key = { "a", 1 } };
	struct addr peers[LINK_SLOTS];
	struct msg_view view;

	node_view(f->node, f->now, &m, peers, &view);
	assert_false(view.says_value);
	assert_false(view.has_value);
	fixture_free(f);
}
