#include "node_fixture.h"

#include "base/rng.h"

/* The world of random events, and what must hold after each of them. */
#include "fuzz/fuzz_node.c"

#define INPUT_BYTES 3000

/* Each input is another configuration; some find no memory now and then. */
TEST(random_events_break_no_invariant)
{
	static uint8_t input[INPUT_BYTES];
	struct rng rng;

	assert_int_equal(LLVMFuzzerInitialize(NULL, NULL), 0);
	for (uint64_t i = 0; i < 400; i++) {
		rng_init(&rng, i);
		for (size_t k = 0; k < sizeof input; k++)
			input[k] = (uint8_t)rng_u64(&rng);
		print_message("input %llu\n", (unsigned long long)i);
		LLVMFuzzerTestOneInput(input, sizeof input);
	}
}

/* What a node wants done in its first hour, by chance alone, as a number. */
static uint64_t first_hour(uint64_t chance)
{
	struct fixture *f = fixture_new(5);
	struct addr a[20];
	uint64_t print = 0;

	for (unsigned i = 0; i < COUNT_OF(a); i++)
		a[i] = number_addr(i);
	fixture_renew(f, chance);
	join(f, a, COUNT_OF(a));
	while (f->now < START_MS + 3600000) {
		for (size_t i = 0; i < f->fx.n; i++) {
			const struct effect *e = &f->fx.v[i];

			print = print * 31 + e->kind;
			print = print * 31 + e->seed.seed + e->dial.to.port;
		}
		f->now = node_deadline_ms(f->node);
		print = print * 31 + (uint64_t)f->now;
		step_kind(f, EV_TICK);
	}
	fixture_free(f);
	return print;
}

TEST(the_same_chance_and_events_have_the_same_effects)
{
	assert_int_equal(first_hour(1), first_hour(1));
	assert_int_not_equal(first_hour(1), first_hour(2));
}

TEST(without_memory_there_is_no_node)
{
	struct config c;
	struct node *n = NULL;
	long left;

	config_init(&c);
	for (left = 0; n == NULL; left++) {
		struct node_options o = { .config = &c, .self = number_id(1) };

		scarce_after(left, false);
		n = node_new(&o);
		assert_int_equal(scarce_end() > 0, n == NULL);
	}
	assert_true(left > 2);
	node_free(n);
	node_free(NULL);
}

/* R15. Somebody asks for a link, a seed and two dials answer, and time goes on:
 * that changes nothing any more. */
TEST(who_stops_says_bye_leaves_the_seeds_and_takes_nobody)
{
	struct addr a[3] = { number_addr(10), number_addr(11),
			     number_addr(12) };
	struct fixture *f = fixture_new(3);
	struct msg_peer_reply busy = { .verdict = PEER_BUSY,
				       .id = number_id(1),
				       .redirect = { a, 3 } };
	struct identity id = number_id(9);
	uint32_t dial;

	join(f, a, 2);
	dial = effect_at(f, EF_DIAL, 0)->dial.id;
	for (unsigned i = 0; i < 5; i++)
		link_up(f, i);
	step_kind(f, EV_STOP);
	assert_int_equal(effect_count(f, EF_UNLINK), 5);
	for (size_t i = 0; i < 5; i++) {
		const struct effect *e = effect_at(f, EF_UNLINK, i);

		assert_int_equal(e->unlink.cause, UNLINK_BYE_SENT);
		assert_int_equal(e->unlink.bye, BYE_SHUTDOWN);
	}
	assert_int_equal(f->fx.v[f->fx.n - 1].kind, EF_LEAVE);
	assert_int_equal(node_deadline_ms(f->node), NEVER_MS);
	assert_int_equal(request(f, &id), LINK_NONE);
	assert_int_equal(verdict(f), PEER_BUSY);
	dial_replies(f, dial, &busy);
	assert_int_equal(effect_count(f, EF_DIAL), 0);
	dial_accepted(f, dial + 1, &id);
	effect_one(f, EF_REFUSE);
	/* A Register would undo the Death that has just been sent. */
	seed_silent(f, (struct question){ 0, ASK_REGISTER });
	assert_int_equal(f->fx.n, 0);
	seed_lists(f, (struct question){ 1, ASK_REGISTER }, a, 3);
	assert_int_equal(f->fx.n, 0);
	f->now += 100000;
	step_kind(f, EV_TICK);
	assert_int_equal(f->fx.n, 0);
	fixture_free(f);
}

/* I10: everything that can go wrong at a start does; after each step check_step
 * has seen that something is still under way. */
TEST(who_has_no_link_goes_on_trying)
{
	struct addr a = number_addr(1);
	struct fixture *f = fixture_new(2);
	unsigned dials = 0, asked = 0;

	start(f);
	for (unsigned i = 0; i < 400; i++) {
		struct question q[CONFIG_SEEDS_MAX];
		size_t n = questions(f, q);
		const struct effect *e = effect_at(f, EF_DIAL, 0);

		if (e != NULL && ++dials % 2 == 0) {
			dial_fails(f, e->dial.id, DIAL_REFUSED);
		} else if (n > 0 && ++asked % 3 == 0) {
			seed_lists(f, q[0], &a, 1);
		} else if (n > 0 && asked % 3 == 1) {
			seed_silent(f, q[0]);
		} else { /* silence of all */
			f->now = node_deadline_ms(f->node);
			step_kind(f, EV_TICK);
		}
	}
	assert_true(dials > 10);
	fixture_free(f);
}

TEST(frames_that_make_no_sense_are_counted)
{
	static const enum message_type types[] = { MSG_REGISTER, MSG_DEATH,
						   MSG_DEATH_REPLY,
						   MSG_PEER_REQUEST,
						   MSG_PEER_REPLY };
	struct fixture *f = fixture_with_links(1);

	for (size_t i = 0; i < COUNT_OF(types); i++) {
		struct message m = { .type = types[i] };

		hear(f, 0, &m);
		assert_int_equal(f->fx.n, 0);
		assert_int_equal(stats(f).rejected, i + 1);
	}
	assert_int_equal(node_neighbor_count(f->node), 1);
	fixture_free(f);
}
