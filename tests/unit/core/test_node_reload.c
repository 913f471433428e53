/* A node that is given another configuration while it runs. */
#include "node_fixture.h"

static void name_seeds(struct config *c, uint16_t a, uint16_t b, uint16_t d)
{
	uint16_t ports[] = { a, b, d };

	for (size_t i = 0; i < 3; i++) {
		snprintf(c->seeds[i].host, HOST_MAX, "127.0.0.1");
		c->seeds[i].port = ports[i];
	}
}

/* Seeds on ports 1, 2 and 3, and a copy of that configuration to change. */
static struct fixture *fixture_of_three(struct config *next)
{
	struct fixture *f = fixture_new(3);

	name_seeds(&f->config, 1, 2, 3);
	*next = f->config;
	return f;
}

static void configure(struct fixture *f, const struct config *c)
{
	step(f, &(struct event){ .kind = EV_CONFIG, .config = c });
}

TEST(a_seed_that_moves_in_the_list_is_still_the_same)
{
	struct config next;
	struct fixture *f = fixture_of_three(&next);

	join(f, NULL, 0);
	f->node->m.registration.registered = 1 | 2; /* on ports 1 and 2 */
	next.seed_count = 2;
	name_seeds(&next, 2, 9, 0);
	configure(f, &next);
	assert_int_equal(f->node->m.registration.registered, 1);
	fixture_free(f);
}

TEST(who_waits_for_a_seed_that_is_gone_asks_another)
{
	struct config next;
	struct fixture *f = fixture_of_three(&next);
	struct question q[CONFIG_SEEDS_MAX];

	start(f);
	assert_int_equal(questions(f, q), 2);
	next.seeds[q[0].seed].port = 9;
	configure(f, &next);
	assert_int_equal(questions(f, q), 1);
	fixture_free(f);
}

TEST(with_all_seeds_new_it_registers_at_once)
{
	struct config next;
	struct fixture *f = fixture_of_three(&next);

	join(f, NULL, 0);
	for (unsigned i = 0; i < 4; i++)
		link_up(f, i);
	name_seeds(&next, 10, 11, 12);
	configure(f, &next);
	assert_true(tick_until(f, EF_SEED, 1000));
	assert_int_equal(effect_at(f, EF_SEED, 0)->seed.question, ASK_REGISTER);
	fixture_free(f);
}

/* Four links were silent for a while, as is usual. */
TEST(a_shorter_timeout_does_not_judge_the_past)
{
	struct fixture *f = fixture_with_links(4);
	struct config next = f->config;

	f->now += 4500;
	next.liveness.interval_ms = 2000;
	next.liveness.timeout_ms = 4000;
	configure(f, &next);
	assert_false(tick_until(f, EF_CHECK, 3900));
	assert_true(tick_until(f, EF_CHECK, 200));
	fixture_free(f);
}

TEST(a_smaller_store_makes_room_for_the_next_message)
{
	struct fixture *f = fixture_with_links(0);
	struct config next = f->config;

	next.gossip.store_messages = 2;
	for (unsigned i = 0; i < 6; i++) {
		struct letter l = publish(f, "text");

		letter_free(&l);
		assert_int_equal(stats(f).store_messages, i < 5 ? i + 1 : 2);
		if (i == 4)
			configure(f, &next);
	}
	fixture_free(f);
}
