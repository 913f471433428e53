#include "story.h"

static void find(struct fixture *f, const struct hash *id)
{
	step(f, &(struct event){ .kind = EV_FIND, .find = *id });
}

static void say_not_found(struct fixture *f, uint8_t slot,
			  const struct hash *id)
{
	struct message m = { .type = MSG_NOT_FOUND };

	m.not_found.has_id = true;
	m.not_found.id = *id;
	hear(f, slot, &m);
}

static bool is_given_up(const struct fixture *f)
{
	return effect_count(f, EF_NOT_FOUND) > 0;
}

TEST(what_is_held_is_found_at_once)
{
	struct fixture *f = fixture_with_links(1);
	struct letter l = publish(f, "text");
	char hex[HASH_HEX + 1];
	bool several = true;
	struct slice v;
	struct hash id;

	find(f, &l.id);
	assert_ptr_equal(effect_one(f, EF_FOUND)->found.v.batch, l.batch);
	hash_format(&l.id, hex);
	assert_true(node_find(f->node, hex, 6, &v, &id, &several));
	assert_ptr_equal(v.batch, l.batch);
	assert_memory_equal(&id, &l.id, sizeof id);
	assert_false(several);
	letter_free(&l);
	fixture_free(f);
}

/* And to all who look for it. Each neighbor may answer; that is no reason for
 * a Prune. */
TEST(neighbors_are_asked_and_the_first_answer_counts)
{
	struct fixture *f = fixture_with_links(3);
	struct identity from = other_run(1);
	struct letter l = letter_new(&from, 1, "text");

	find(f, &l.id);
	find(f, &l.id);
	assert_int_equal(said(f, MSG_GET_DATA)->links, 7);
	assert_memory_equal(&said(f, MSG_GET_DATA)->say.get_data.id, &l.id,
			    sizeof l.id);
	say_not_found(f, 0, &l.id);
	play(f, "silence");
	hear_letter_as(f, 1, &l, FRAME_RECOVERY, 2);
	assert_int_equal(effect_count(f, EF_FOUND), 2);
	assert_ptr_equal(effect_at(f, EF_FOUND, 1)->found.v.batch, l.batch);
	assert_int_equal(effect_count(f, EF_DELIVER), 1); /* it was new, too */
	say_not_found(f, 2, &l.id);
	play(f, "silence");
	for (uint8_t i = 0; i < 3; i++) {
		hear_letter_as(f, i, &l, FRAME_RECOVERY, 2);
		play(f, "silence");
	}
	letter_free(&l);
	assert_false(tick_until(f, EF_NOT_FOUND, 4000));
	fixture_free(f);
}

/* Delivered long ago, and no longer held. */
TEST(a_known_message_is_found_without_being_delivered)
{
	struct fixture *f = fixture_new(1);
	struct identity from = other_run(1);
	struct letter l = letter_new(&from, 1, "text");

	f->config.gossip.store_messages = 1;
	fixture_relink(f, 1);
	hear_letter(f, 0, &l);
	play(f, "0 sends a2");
	find(f, &l.id);
	assert_int_equal(effect_count(f, EF_FOUND), 0);
	hear_letter(f, 0, &l);
	assert_ptr_equal(effect_one(f, EF_FOUND)->found.v.batch, l.batch);
	assert_int_equal(effect_count(f, EF_DELIVER), 0);
	letter_free(&l);
	fixture_free(f);
}

TEST(nobody_has_it_when_all_said_so_or_are_gone)
{
	struct fixture *f = fixture_with_links(3);
	struct hash id = { { 1 } };

	find(f, &id);
	say_not_found(f, 0, &id);
	say_not_found(f, 0, &id); /* twice counts once */
	play(f, "1 drops; up 9"); /* it was not asked */
	say_not_found(f, 1, &id);
	assert_false(is_given_up(f));
	hear_bye(f, 2);
	assert_true(is_given_up(f));
	fixture_free(f);
}

TEST(nobody_answering_is_not_found_after_three_seconds)
{
	struct fixture *f = fixture_with_links(1);
	struct hash id = { { 1 } };

	find(f, &id);
	assert_false(tick_until(f, EF_NOT_FOUND, 2999));
	assert_true(tick_until(f, EF_NOT_FOUND, 1));
	assert_memory_equal(&effect_one(f, EF_NOT_FOUND)->found.id, &id,
			    sizeof id);
	fixture_free(f);
}

/* Who asked waits until he hears something. */
TEST(the_answer_is_not_lost_for_want_of_memory)
{
	struct event tick = { .kind = EV_TICK };
	struct fixture *f = fixture_with_links(1);
	struct step s = fixture_step(f);
	struct hash id = { { 1 } };

	find(f, &id);
	for (unsigned i = 0; i < DEATHS_CAP; i++) {
		struct identity dead = other_run(i);

		registration_report(&s, &dead, DEATH_SILENT);
	}
	f->now += 3000;
	scarce_after(0, true);
	node_step(f->node, f->now, &tick, &f->fx);
	assert_true(scarce_end() > 0);
	assert_false(is_given_up(f));
	node_step(f->node, f->now, &tick, &f->fx);
	assert_true(is_given_up(f));
	node_step(f->node, f->now, &tick, &f->fx);
	assert_false(is_given_up(f));
	fixture_free(f);
}

TEST(without_neighbors_or_room_it_is_not_found_at_once)
{
	struct fixture *f = fixture_with_links(0);
	struct hash id = { { 1 } };

	find(f, &id);
	assert_true(is_given_up(f));
	play(f, "up 1");
	for (uint8_t i = 0; i <= FINDS_CAP; i++) {
		id = (struct hash){ { i } };
		find(f, &id);
		assert_int_equal(is_given_up(f), i == FINDS_CAP);
	}
	play(f, "0 drops");
	assert_int_equal(effect_count(f, EF_NOT_FOUND), FINDS_CAP);
	fixture_free(f);
}
