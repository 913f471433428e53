#include "node_fixture.h"

/* A node whose last run was linked to these starts; its seeds are silent, or
 * know of nobody. */
static struct fixture *fixture_knowing(const struct known_peer *v, size_t n,
				       bool silent)
{
	struct fixture *f = fixture_new(2);
	struct question q[CONFIG_SEEDS_MAX];
	struct node_options o = { .config = &f->config,
				  .self = number_id(SELF),
				  .known = v,
				  .known_count = n };

	node_free(f->node);
	f->node = node_new(&o);
	assert_non_null(f->node);
	start(f);
	n = questions(f, q);
	for (size_t i = 0; i < n; i++)
		if (silent)
			seed_silent(f, q[i]);
		else
			seed_lists(f, q[i], NULL, 0);
	return f;
}

TEST(they_are_dialed_when_no_seed_answers)
{
	struct known_peer v[10] = { { .dialed = false } };
	struct fixture *f;

	for (unsigned i = 0; i < 10; i++)
		v[i].addr = number_addr(i < 9 ? i : SELF);
	f = fixture_knowing(v, 10, true);
	/* All four of them, although by the word of one peer: me. */
	assert_int_equal(effect_count(f, EF_DIAL), 4);
	assert_int_equal(effect_one(f, EF_JOINED)->joined.candidates, 9);
	/* It refuses: no seed said that it lives, and none hears of it. */
	dial_fails(f, effect_at(f, EF_DIAL, 0)->dial.id, DIAL_REFUSED);
	assert_int_equal(effect_count(f, EF_DIAL), 1);
	assert_int_equal(f->node->m.registration.death_count, 0);
	fixture_free(f);
}

TEST(they_are_left_alone_when_a_seed_answers)
{
	struct known_peer v = { number_addr(1), true };
	struct fixture *f = fixture_knowing(&v, 1, false);

	assert_int_equal(effect_count(f, EF_DIAL), 0);
	fixture_free(f);
}

TEST(the_latest_link_comes_first)
{
	struct known_peer out[KNOWN_MAX];
	struct fixture *f = fixture_with_links(3);

	assert_int_equal(node_known(f->node, out), 3);
	for (unsigned i = 0; i < 3; i++) {
		assert_int_equal(out[i].addr.port, number_addr(2 - i).port);
		assert_false(out[i].dialed);
	}
	fixture_free(f);
}

static void note(struct known *k, unsigned first, unsigned count, bool dialed)
{
	for (unsigned i = 0; i < count; i++) {
		struct addr a = number_addr(first + i);

		known_note(k, &a, dialed);
	}
}

/* Anybody can connect and claim any address. */
TEST(who_only_called_drives_out_nobody_who_was_dialed)
{
	struct known k = { .n = 0 };
	struct addr a;

	for (unsigned i = 0; i < KNOWN_MAX; i++)
		note(&k, i, 1, i % 2 == 0);
	note(&k, 1000, 3 * KNOWN_MAX, false);
	assert_int_equal(k.n, KNOWN_MAX);
	for (unsigned i = 0; i < KNOWN_MAX; i++)
		assert_int_equal(k.v[i].dialed, i >= KNOWN_MAX / 2);
	note(&k, 5000, 2 * KNOWN_MAX, true);
	note(&k, 9, 1, false);
	for (unsigned i = 0; i < KNOWN_MAX; i++)
		assert_int_equal(
			k.v[i].addr.port,
			number_addr(5000 + 2 * KNOWN_MAX - 1 - i).port);
	/* One that was dialed once stays so. */
	a = k.v[40].addr;
	known_note(&k, &a, false);
	assert_true(k.v[0].dialed);
	assert_true(addr_equal(&k.v[0].addr, &a));
	assert_int_equal(k.n, KNOWN_MAX);
}
