/* What a peer asks the seeds and tells them: R1, R5, R6, R12 and R14. */
#include "node_fixture.h"

static uint64_t set_of(const struct question *q, size_t n)
{
	uint64_t set = 0;

	for (size_t i = 0; i < n; i++)
		set |= UINT64_C(1) << q[i].seed;
	return set;
}

/* So many seeds are asked this, by the last step. */
static void check_asked(const struct fixture *f, struct question *q, size_t n,
			enum seed_question question)
{
	assert_int_equal(questions(f, q), n);
	for (size_t i = 0; i < n; i++)
		assert_int_equal(q[i].question, question);
}

/* Joined, with as many links as it wants. */
static void join_four(struct fixture *f)
{
	join(f, NULL, 0);
	for (unsigned i = 0; i < 4; i++)
		link_up(f, i);
}

/* To a Register: listed or not, and where the seed sees us. */
static void answer_seen_as(struct fixture *f, unsigned seed, struct addr you,
			   bool reachable, uint64_t period_ms)
{
	struct msg_peer_list list = { .registered = true,
				      .reachable = reachable,
				      .you = you,
				      .period_ms = period_ms };

	step(f, &(struct event){ .kind = EV_SEED,
				 .seed = { .seed = seed,
					   .question = ASK_REGISTER,
					   .answered = true,
					   .list = &list } });
}

/* --- R1: the start ------------------------------------------------------- */

/* And so is that of each renewal, a period later. */
TEST(the_majority_is_drawn_at_random)
{
	struct fixture *f = fixture_new(3);
	struct question q[CONFIG_SEEDS_MAX];
	bool drawn[8] = { false };

	for (uint64_t chance = 0; chance < 100; chance++) {
		fixture_renew(f, chance);
		start(f);
		drawn[set_of(q, questions(f, q))] = true;
	}
	assert_true(drawn[3] && drawn[5] && drawn[6]);
	memset(drawn, 0, sizeof drawn);
	fixture_renew(f, 1);
	join_four(f);
	for (unsigned i = 0; i < 20; i++) {
		int64_t last = f->now;

		assert_true(tick_heard_until(f, EF_SEED, 100000));
		assert_in_range(f->now - last, 54000, 66000);
		check_asked(f, q, 2, ASK_REGISTER);
		drawn[set_of(q, 2)] = true;
		seed_lists(f, q[0], NULL, 0);
		seed_lists(f, q[1], NULL, 0);
	}
	assert_true(drawn[3] && drawn[5] && drawn[6]);
	fixture_free(f);
}

TEST(each_failed_seed_is_replaced_until_all_were_tried)
{
	struct fixture *f = fixture_new(5);
	struct question q[CONFIG_SEEDS_MAX];
	size_t n;

	start(f);
	n = questions(f, q);
	for (size_t i = 0; i < n; i++) {
		assert_int_equal(effect_count(f, EF_JOINED), 0);
		seed_silent(f, q[i]);
		assert_int_equal(effect_count(f, EF_SEED), n < 5 ? 1 : 0);
		n += questions(f, q + n);
	}
	assert_int_equal(set_of(q, n), 31);
	assert_int_equal(effect_one(f, EF_JOINED)->joined.answered, 0);
	assert_int_equal(effect_one(f, EF_JOINED)->joined.asked, 5);
	assert_int_equal(effect_one(f, EF_JOINED)->joined.majority, 3);
	assert_int_equal(effect_one(f, EF_JOINED)->joined.dials, 0);
	fixture_free(f);
}

TEST(nobody_is_dialed_before_the_answers_are_in)
{
	struct fixture *f = fixture_new(3);
	struct question q[CONFIG_SEEDS_MAX];
	struct addr a[12];

	for (unsigned i = 0; i < COUNT_OF(a); i++)
		a[i] = number_addr(i);
	start(f);
	(void)questions(f, q);
	seed_lists(f, q[0], a, 8);
	assert_int_equal(f->fx.n, 0);
	seed_lists(f, q[1], a + 4, 8);
	assert_int_equal(effect_count(f, EF_DIAL), 4);
	assert_int_equal(effect_one(f, EF_JOINED)->joined.candidates, 12);
	assert_int_equal(effect_one(f, EF_JOINED)->joined.dials, 4);
	fixture_free(f);
}

/* A late answer still helps. */
TEST(after_four_seconds_it_goes_on_with_what_came)
{
	struct fixture *f = fixture_new(3);
	struct question q[CONFIG_SEEDS_MAX];
	struct addr a[4] = { number_addr(0), number_addr(1), number_addr(2),
			     number_addr(3) };

	start(f);
	(void)questions(f, q);
	seed_lists(f, q[1], a, 2);
	assert_true(tick_until(f, EF_JOINED, 5000));
	assert_int_equal(f->now, START_MS + 4000);
	assert_int_equal(effect_one(f, EF_JOINED)->joined.answered, 1);
	assert_int_equal(effect_count(f, EF_DIAL), 2);
	seed_lists(f, q[0], a + 1, 3);
	assert_int_equal(effect_count(f, EF_DIAL), 2);
	assert_int_equal(effect_count(f, EF_JOINED), 0);
	fixture_free(f);
}

/* They are silent for as long as a round lasts: the next one asks others first,
 * the one after it anybody again. */
TEST(who_was_silent_is_asked_last_in_the_next_round)
{
	struct fixture *f = fixture_new(3);
	struct question q[CONFIG_SEEDS_MAX];
	bool again = false;

	for (uint64_t chance = 0; chance < 20; chance++) {
		uint64_t silent;

		fixture_renew(f, chance);
		start(f);
		silent = set_of(q, questions(f, q));
		assert_true(tick_until(f, EF_JOINED, 5000));
		f->now += 20;
		seed_silent(f, q[0]); /* the shell gives up a moment later */
		seed_silent(f, q[1]);
		assert_true(tick_until(f, EF_SEED, 1000));
		assert_int_equal(questions(f, q), 2);
		assert_int_equal(set_of(q, 2) | silent, 7);
		seed_lists(f, q[0], NULL, 0);
		seed_lists(f, q[1], NULL, 0);
		assert_true(tick_until(f, EF_SEED, 1000));
		again |= set_of(q, questions(f, q)) == silent;
	}
	assert_true(again);
	fixture_free(f);
}

/* --- R5, R6: repair and renewal ------------------------------------------ */

/* Also who was dialed before any seed answered, and has all the links it wants.
 * Pauses double from 300 ms on; 500 ms is the limit, give or take a tenth. */
TEST(who_is_on_no_list_asks_again_and_again)
{
	struct fixture *f = fixture_new(1);
	struct question q[CONFIG_SEEDS_MAX];

	f->config.overlay.repair_ms = 300;
	f->config.overlay.repair_max_ms = 500;
	for (unsigned joined = 0; joined < 2; joined++) {
		fixture_renew(f, 1);
		if (joined) {
			join_four(f);
		} else {
			start(f);
			seed_silent(f, (struct question){ 0, ASK_REGISTER });
			for (unsigned i = 0; i < 6; i++)
				link_up(f, i);
		}
		assert_true(tick_heard_until(f, EF_SEED, 70000));
		for (unsigned i = 0; i < 20; i++) {
			int64_t begun = f->now;

			check_asked(f, q, 1, ASK_REGISTER);
			seed_silent(f, q[0]);
			assert_true(tick_heard_until(f, EF_SEED, 5000));
			assert_in_range(f->now - begun, 270, 550);
		}
	}
	fixture_free(f);
}

TEST(a_period_of_nothing_or_of_ages_is_not_obeyed)
{
	static const uint64_t ages = (UINT64_C(1) << 53) - 1;
	struct fixture *f = fixture_new(1);

	start(f);
	answer_seen_as(f, 0, number_addr(SELF), true, 0);
	assert_true(f->node->m.registration.renew_ms > f->now);
	fixture_renew(f, 1);
	start(f);
	answer_seen_as(f, 0, number_addr(SELF), true, ages);
	assert_true(f->node->m.registration.renew_ms <=
		    f->now + 2 * 24 * 3600 * INT64_C(1000));
	fixture_free(f);
}

/* Two of three are enough: the third is only asked whom it knows. */
TEST(a_repair_wants_a_list_or_registers_where_that_is_missing)
{
	struct fixture *f = fixture_new(3);
	struct question q[CONFIG_SEEDS_MAX];
	uint64_t asked = 0;

	join(f, NULL, 0);
	for (unsigned round = 0; round < 5; round++) {
		assert_true(tick_until(f, EF_SEED, 60000));
		check_asked(f, q, 2, ASK_LIST);
		assert_int_equal(effect_at(f, EF_SEED, 0)->seed.want, 32);
		asked |= set_of(q, 2);
		seed_lists(f, q[0], NULL, 0);
		seed_lists(f, q[1], NULL, 0);
	}
	assert_int_equal(asked, 7);
	fixture_renew(f, 1);
	start(f);
	for (unsigned i = 0; i < 3; i++)
		seed_silent(f, (struct question){ i, ASK_REGISTER });
	assert_true(tick_until(f, EF_SEED, 1000));
	check_asked(f, q, 2, ASK_REGISTER);
	fixture_free(f);
}

/* It is due while the seeds are being asked. */
TEST(a_repair_does_not_disturb_a_renewal)
{
	struct fixture *f = fixture_new(3);
	struct question q[CONFIG_SEEDS_MAX];

	join_four(f);
	link_down(f, 0, DOWN_RESET);
	f->node->m.registration.renew_ms = f->now;
	step_kind(f, EV_TICK);
	check_asked(f, q, 2, ASK_REGISTER);
	assert_true(f->node->m.overlay.repair_ms < f->now + 1000);
	assert_false(tick_until(f, EF_SEED, 1000));
	seed_lists(f, q[0], NULL, 0);
	seed_lists(f, q[1], NULL, 0);
	assert_true(tick_until(f, EF_SEED, 60000));
	fixture_free(f);
}

/* --- the address a seed sees --------------------------------------------- */

/* The others were asked under the old address, too: each once more. */
TEST(a_wildcard_listener_learns_its_address_and_registers_anew)
{
	struct fixture *f = fixture_new(5);
	struct addr seen = host_addr(7, 40000), me = host_addr(7, 1000 + SELF);
	struct msg_peer_list list = { .you = seen, .period_ms = 60000 };
	struct event refusal = { .kind = EV_SEED,
				 .seed = { .question = ASK_REGISTER,
					   .own = node_self(f->node)->addr,
					   .answered = true,
					   .list = &list } };
	struct question q[CONFIG_SEEDS_MAX];

	f->node->n.learn_address = true;
	start(f);
	assert_int_equal(questions(f, q), 3);
	assert_true(identity_equal(&effect_at(f, EF_SEED, 0)->seed.self,
				   node_self(f->node)));
	for (size_t i = 0; i < 3; i++) {
		const struct effect *e;

		refusal.seed.seed = q[i].seed;
		step(f, &refusal);
		assert_int_equal(effect_count(f, EF_ADDRESS), i == 0);
		e = effect_one(f, EF_SEED);
		assert_int_equal(e->seed.seed, q[i].seed);
		assert_int_equal(e->seed.question, ASK_REGISTER);
		assert_true(addr_equal(&e->seed.self.addr, &me));
	}
	for (size_t i = 0; i < 3; i++) {
		assert_int_equal(effect_count(f, EF_JOINED), 0);
		answer_seen_as(f, q[i].seed, seen, i != 1, 60000);
		assert_int_equal(effect_count(f, EF_SEED), 0);
	}
	assert_int_equal(effect_one(f, EF_JOINED)->joined.answered, 3);
	fixture_free(f);
}

/* The network gives this machine another address: no seed lists the old one. */
TEST(a_wildcard_listener_learns_again_when_no_seed_lists_it)
{
	struct fixture *f = fixture_new(1);
	struct addr was = host_addr(7, 40000), is = host_addr(8, 40000);
	struct addr home = { { 127, 0, 0, 1 }, .port = 1, .family = ADDR_V4 };

	f->node->n.learn_address = true;
	start(f);
	answer_seen_as(f, 0, was, false, 60000);
	answer_seen_as(f, 0, was, true, 60000);
	assert_true(addr_same_host(&node_self(f->node)->addr, &was));
	assert_true(tick_until(f, EF_SEED, 1000)); /* it has no neighbor yet */
	assert_int_equal(effect_one(f, EF_SEED)->seed.question, ASK_REGISTER);
	answer_seen_as(f, 0, home, false, 60000); /* where nobody else is */
	assert_int_equal(effect_count(f, EF_ADDRESS), 0);
	assert_true(tick_until(f, EF_SEED, 60000));
	answer_seen_as(f, 0, is, false, 60000);
	assert_int_equal(effect_count(f, EF_ADDRESS), 1);
	assert_true(addr_same_host(&node_self(f->node)->addr, &is));
	answer_seen_as(f, 0, was, false, 60000); /* two in one round: neither */
	assert_int_equal(effect_count(f, EF_ADDRESS), 0);
	fixture_free(f);
}

/* It started before the network was up, and reached only the local seed. */
TEST(a_wildcard_listener_gives_up_loopback_although_a_seed_lists_it)
{
	struct fixture *f = fixture_new(2);
	struct addr seen = host_addr(7, 40000);
	struct addr home = { { 127, 0, 0, 1 }, .port = 1, .family = ADDR_V4 };

	f->node->n.learn_address = true;
	f->node->n.self.addr = home;
	start(f);
	answer_seen_as(f, 0, home, true, 60000);
	answer_seen_as(f, 1, seen, false, 60000);
	assert_true(addr_same_host(&node_self(f->node)->addr, &seen));
	assert_true(tick_until(f, EF_DEATH, 300));
	assert_true(addr_equal(&effect_one(f, EF_DEATH)->death.death.id.addr,
			       &home));
	fixture_free(f);
}

/* Anybody may ask whom a seed knows, also who is not listed. */
TEST(a_seed_that_refuses_and_names_nobody_is_asked_for_the_others)
{
	struct addr others[] = { number_addr(1), number_addr(2) };
	struct msg_peer_list list = { .registered = true,
				      .you = number_addr(SELF),
				      .period_ms = 60000,
				      .count = 2 };
	struct event ev = { .kind = EV_SEED,
			    .seed = { .answered = true,
				      .question = ASK_REGISTER,
				      .list = &list } };
	struct fixture *f = fixture_new(1);

	start(f);
	step(f, &ev);
	assert_int_equal(effect_count(f, EF_JOINED), 0);
	assert_int_equal(effect_one(f, EF_SEED)->seed.question, ASK_LIST);
	seed_lists(f, (struct question){ 0, ASK_LIST }, others, 2);
	assert_int_equal(effect_one(f, EF_JOINED)->joined.answered, 1);
	assert_int_equal(effect_count(f, EF_DIAL), 2);
	fixture_free(f);
}

/* Nor one of another family. */
TEST(an_address_that_was_given_is_not_learned)
{
	struct addr v4 = host_addr(7, 40000), me = number_addr(SELF);
	struct addr v6 = { { [15] = 1 }, .port = 40000, .family = ADDR_V6 };

	for (unsigned learns = 0; learns < 2; learns++) {
		struct fixture *f = fixture_new(1);

		f->node->n.learn_address = learns;
		start(f);
		answer_seen_as(f, 0, learns ? v6 : v4, false, 60000);
		assert_int_equal(effect_count(f, EF_ADDRESS), 0);
		assert_int_equal(effect_count(f, EF_SEED), 0);
		assert_true(addr_equal(&node_self(f->node)->addr, &me));
		fixture_free(f);
	}
}

/* --- R12, R14: deaths ---------------------------------------------------- */

TEST(a_lost_neighbor_is_reported_once_to_every_seed)
{
	static const size_t seeds[] = { 5, 64 };

	for (size_t i = 0; i < COUNT_OF(seeds); i++) {
		struct fixture *f = fixture_new(seeds[i]);
		struct identity id = number_id(1), next = id;
		const struct msg_death *d;

		join(f, NULL, 0);
		link_down(f, link_up(f, 1), DOWN_RESET);
		next.incarnation++; /* comes and goes while that waits */
		link_down(f, request(f, &next), DOWN_RESET);
		assert_true(tick_until(f, EF_DEATH, 300));
		assert_int_equal(effect_one(f, EF_DEATH)->death.seeds,
				 UINT64_MAX >> (64 - seeds[i]));
		d = &effect_one(f, EF_DEATH)->death.death;
		assert_int_equal(d->reason, DEATH_RESET);
		assert_true(identity_equal(&d->id, &id));
		assert_true(
			addr_equal(&d->reporter, &node_self(f->node)->addr));
		assert_false(tick_until(f, EF_DEATH, 5000));
		fixture_free(f);
	}
}

TEST(who_said_bye_or_broke_the_protocol_is_not_reported)
{
	struct fixture *f = fixture_with_links(2);

	hear_bye(f, 0);
	assert_int_equal(effect_one(f, EF_UNLINK)->unlink.cause,
			 UNLINK_BYE_GOT);
	link_down(f, 1, DOWN_BREACH);
	assert_false(tick_until(f, EF_DEATH, 2000));
	fixture_free(f);
}

TEST(reports_are_spread_over_300_ms)
{
	struct fixture *f = fixture_new(1);
	int64_t least = 1000, most = 0;

	for (uint64_t chance = 0; chance < 200; chance++) {
		int64_t lost, after;

		fixture_renew(f, chance);
		join(f, NULL, 0);
		lost = f->now;
		link_down(f, link_up(f, 1), DOWN_RESET);
		assert_true(tick_until(f, EF_DEATH, 300));
		after = f->now - lost;
		least = after < least ? after : least;
		most = after > most ? after : most;
	}
	assert_in_range(least, 0, 20);
	assert_in_range(most, 280, 300);
	fixture_free(f);
}

TEST(a_busy_seed_is_told_again_after_a_second)
{
	static const enum death_verdict first[] = { VERDICT_VERIFYING,
						    VERDICT_BUSY,
						    VERDICT_BUSY };
	struct fixture *f = fixture_new(3);
	struct event answer = { .kind = EV_SEED,
				.seed = { .question = ASK_DEATH,
					  .answered = true } };
	int64_t told;

	join(f, NULL, 0);
	link_down(f, link_up(f, 1), DOWN_RESET);
	assert_true(tick_until(f, EF_DEATH, 300));
	answer.seed.death = effect_one(f, EF_DEATH)->death.death;
	told = f->now;
	for (unsigned i = 0; i < 3; i++) {
		answer.seed.seed = i;
		answer.seed.verdict = first[i];
		step(f, &answer);
	}
	assert_true(tick_until(f, EF_DEATH, 2000));
	assert_int_equal(f->now, told + 1000);
	assert_int_equal(effect_one(f, EF_DEATH)->death.seeds, 6);
	answer.seed.verdict = VERDICT_REMOVED;
	step(f, &answer);
	assert_false(tick_until(f, EF_DEATH, 5000));
	fixture_free(f);
}

/* So many at once are no deaths but our own trouble. */
TEST(no_more_than_64_deaths_wait_to_be_reported)
{
	struct fixture *f = fixture_with_links(0);
	size_t told = 0;

	for (unsigned i = 0; i < 100; i++)
		link_down(f, link_up(f, i), DOWN_RESET);
	while (tick_until(f, EF_DEATH, 300))
		told += effect_count(f, EF_DEATH);
	assert_int_equal(told, 64);
	assert_int_equal(stats(f).deaths_reported, 64);
	/* After that there is room again. */
	link_down(f, link_up(f, 80), DOWN_RESET);
	assert_true(tick_until(f, EF_DEATH, 300));
	fixture_free(f);
}

TEST(without_memory_a_death_is_not_reported_and_the_next_is)
{
	struct fixture *f = fixture_with_links(2);
	struct identity second = number_id(1);
	struct event lost = { .kind = EV_DOWN, .link = 0, .down = DOWN_RESET };

	scarce_after(0, true);
	node_step(f->node, f->now, &lost, &f->fx);
	assert_true(scarce_end() > 0);
	f->shadow = links_up(&f->node->n);
	link_down(f, 1, DOWN_RESET);
	assert_true(tick_until(f, EF_DEATH, 300));
	assert_true(identity_equal(&effect_one(f, EF_DEATH)->death.death.id,
				   &second));
	fixture_free(f);
}

TEST(lost_links_cause_one_renewal_without_a_rotation)
{
	struct fixture *f = fixture_new(3);
	struct question q[CONFIG_SEEDS_MAX];
	struct addr other = number_addr(20);
	uint64_t listing;

	join(f, NULL, 0);
	listing = f->node->m.registration.registered;
	for (unsigned i = 0; i < 6; i++)
		f->node->n.links[link_up(f, i)].backbone = true;
	link_down(f, 0, DOWN_RESET);
	link_down(f, 1, DOWN_RESET);
	assert_false(tick_heard_until(f, EF_SEED, 3900));
	assert_true(tick_heard_until(f, EF_SEED, 200));
	assert_int_equal(questions(f, q), 2);
	for (size_t i = 0; i < 2; i++) {
		assert_int_equal(q[i].question, ASK_REGISTER);
		assert_true(listing >> q[i].seed & 1);
		seed_lists(f, q[i], &other, 1);
	}
	assert_int_equal(effect_count(f, EF_DIAL), 0);
	assert_false(tick_heard_until(f, EF_SEED, 45000));
	fixture_free(f);
}

TEST(the_short_period_of_a_verification_ends_if_the_seed_falls_silent)
{
	struct fixture *f = fixture_new(1);
	unsigned rounds = 0;
	int64_t end_ms;

	join_four(f);
	assert_true(tick_heard_until(f, EF_SEED, 70000));
	answer_seen_as(f, 0, number_addr(SELF), true, 4000);
	for (end_ms = f->now + 600000; f->now < end_ms; rounds++) {
		assert_true(tick_heard_until(f, EF_SEED, 70000));
		seed_silent(f, (struct question){ 0, ASK_REGISTER });
	}
	assert_in_range(rounds, 10, 50);
	fixture_free(f);
}
