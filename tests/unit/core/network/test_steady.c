/* Relayed daemons rotate rarely, unless the network may be partitioned (R6). */
#include "scenario.h"

#include "core/node_parts.h"

#define MINUTE_MS INT64_C(60000)
#define SETTLE_MS (8 * MINUTE_MS)

/* Starts direct and then relayed daemons, and waits until they are steady. */
static struct sim *fleet(const char *options, uint32_t servers, uint32_t shops)
{
	struct sim *s = scenario(options);

	join(s, servers);
	run(s, 5000);
	s->peers.reach = REACH_RELAYED;
	join(s, shops);
	s->peers.reach = REACH_DIRECT;
	run(s, SETTLE_MS);
	return s;
}

/* Returns the percentage of the relayed peers' renewals that asked for a sample
 * within the next ten minutes. */
static unsigned rotating_percent(struct sim *s)
{
	unsigned all = 0, rotating = 0;

	for (unsigned minute = 0; minute < 10; minute++) {
		run(s, MINUTE_MS);
		for (uint32_t i = 0; i < s->peers.alive_n; i++) {
			const struct peer *p = &s->peers.v[s->peers.alive[i]];
			const struct round *r = &p->node->m.registration.round;

			if (p->reach != REACH_RELAYED) {
				assert_false(r->terse);
				continue;
			}
			all++;
			rotating += !r->terse;
		}
	}
	return 100 * rotating / all;
}

TEST(steady_relayed_daemons_rotate_every_tenth_period_and_stay_listed)
{
	static const uint32_t shops[] = { 8, 60 }; /* 60 overfill the servers */

	EACH_ROW (i, shops) {
		struct sim *s = fleet("--seeds 3 --writes 1 --through-codec", 3,
				      shops[i]);

		assert_in_range(rotating_percent(s), 5, 25);
		for (uint32_t peer = 0; peer < s->peers.n; peer++)
			assert_compare(seeds_listing(s, peer), >=, 2);
		assert_true(is_whole(s));
		scenario_end(s);
	}
}

TEST(relayed_programs_rotate_every_period)
{
	struct sim *s = fleet("--seeds 3", 3, 8);

	assert_int_equal(rotating_percent(s), 100);
	scenario_end(s);
}

TEST(relayed_daemons_rotate_every_period_beside_a_direct_program)
{
	/* The first two peers are daemons in any case. */
	struct sim *s = fleet("--seeds 3 --writes 1 --without-values 1", 3, 0);

	s->options.without_values = 0;
	s->peers.reach = REACH_RELAYED;
	join(s, 8);
	run(s, SETTLE_MS);
	assert_int_equal(rotating_percent(s), 100);
	scenario_end(s);
}

TEST(relayed_daemons_that_reach_only_each_other_rotate_every_period)
{
	struct sim *s = fleet("--seeds 3 --writes 1", 3, 8);

	for (uint32_t i = 0; i < 3; i++)
		peers_leave(s, i);
	run(s, 2 * MINUTE_MS);
	assert_int_equal(rotating_percent(s), 100);
	scenario_end(s);
}

TEST(servers_that_lose_a_backbone_link_tell_their_shops_at_once)
{
	struct sim *s = fleet("--seeds 3 --writes 1", 2, 8);
	uint32_t far = join(s, 1);

	run(s, SETTLE_MS);
	assert_in_range(rotating_percent(s), 5, 25);
	peers_end(s, far, END_PROCESS);
	run(s, 1000);
	for (uint32_t shop = 2; shop < far; shop++) {
		const struct link_state *l = s->peers.v[shop].node->n.links;

		for (unsigned i = 0; i < LINK_SLOTS; i++)
			assert_false(l[i].up && l[i].backbone && l[i].steady);
	}
	run(s, SETTLE_MS);
	assert_in_range(rotating_percent(s), 5, 25);
	scenario_end(s);
}

TEST(all_rotate_every_period_during_a_partition_which_then_heals)
{
	struct sim *s = fleet("--seeds 2 --writes 1", 4, 12);

	for (uint32_t i = 0; i < s->peers.n; i++)
		s->peers.v[i].half = i % 2;
	net_split(s);
	run(s, 2 * MINUTE_MS);
	assert_int_equal(rotating_percent(s), 100);
	net_heal(s);
	UNTIL(s, 2 * MINUTE_MS, is_whole(s));
	run(s, SETTLE_MS);
	assert_in_range(rotating_percent(s), 5, 25);
	scenario_end(s);
}

TEST(shops_rejoin_servers_that_stay_partitioned_within_a_period)
{
	for (unsigned draw = 1; draw <= 10; draw++) {
		char options[64];
		struct sim *s;

		snprintf(options, sizeof options,
			 "--seeds 2 --writes 1 --seed %u", draw);
		s = fleet(options, 4, 8);
		for (uint32_t i = 0; i < s->peers.n; i++)
			s->peers.v[i].half = i % 2;
		net_split(s);
		run(s, 15 * MINUTE_MS);
		assert_false(is_whole(s));
		s->net.spares_relayed = true;
		UNTIL(s, 70000, is_whole(s));
		run(s, SETTLE_MS);
		assert_int_equal(rotating_percent(s), 100);
		scenario_end(s);
	}
}

/* Returns how many links of relayed peers lead to a steady direct one. */
static unsigned steady_uplinks(const struct sim *s)
{
	unsigned count = 0;

	for (uint32_t peer = 0; peer < s->peers.n; peer++) {
		const struct peer *p = &s->peers.v[peer];
		const struct link_state *l = p->node->n.links;

		for (unsigned i = 0; i < LINK_SLOTS; i++)
			count += p->reach == REACH_RELAYED && l[i].up &&
				 !addr_is_relayed(&l[i].info.id.addr) &&
				 l[i].steady;
	}
	return count;
}

/* Asserts that an event at both servers ends the steady state of all shops. */
static void assert_disturbs(struct sim *s, struct event ev)
{
	assert_compare(steady_uplinks(s), >, 0);
	for (uint32_t i = 0; i < 2; i++)
		peers_step(s, i, &ev, &(struct cause){ NOBODY, NOBODY, 0 });
	run(s, 1000);
	assert_int_equal(steady_uplinks(s), 0);
	scenario_end(s);
}

TEST(a_reload_ends_the_steady_state)
{
	struct sim *s = fleet("--seeds 3 --writes 1", 2, 4);

	assert_disturbs(
		s, (struct event){ .kind = EV_CONFIG, .config = &s->config });
}

TEST(an_incomplete_table_ends_the_steady_state)
{
	struct sim *s = fleet("--seeds 3 --writes 1", 2, 4);

	for (uint32_t i = 0; i < 2; i++)
		s->peers.v[i].node->x->table.complete = false;
	assert_disturbs(s, (struct event){ .kind = EV_TICK });
}

TEST(a_seed_that_fails_ends_the_steady_state)
{
	struct sim *s = fleet("--seeds 3 --writes 1", 2, 4);

	assert_disturbs(s, (struct event){ .kind = EV_SEED,
					   .seed.question = ASK_LIST });
}

/* A renewal's answer lists a server that cannot be reached. */
TEST(a_failed_dial_to_a_server_ends_the_steady_state)
{
	struct sim *s = fleet("--seeds 1 --writes 1", 2, 4);
	struct addr absent = peers_addr(99);
	struct msg_peer_list list = { .peers = { &absent, 1 } };

	assert_compare(steady_uplinks(s), >, 0);
	for (uint32_t i = 0; i < 2; i++) {
		struct registration *g = &s->peers.v[i].node->m.registration;

		UNTIL(s, 2 * MINUTE_MS, g->round.active);
		peers_step(s, i,
			   &(struct event){ .kind = EV_SEED,
					    .seed = { .question = ASK_LIST,
						      .answered = true,
						      .list = &list } },
			   &(struct cause){ NOBODY, NOBODY, 0 });
	}
	UNTIL(s, 30000, steady_uplinks(s) == 0);
	scenario_end(s);
}
