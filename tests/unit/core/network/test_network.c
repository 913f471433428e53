/* What a whole network does: how it forms, notices the dead, and heals. */
#include "scenario.h"

#define PERIOD_MS 60000 /* seed.period as shipped */

static unsigned fewest_links(const struct sim *s)
{
	unsigned fewest = LINK_SLOTS;

	for (uint32_t i = 0; i < s->peers.alive_n; i++) {
		unsigned n = links_of(s, s->peers.alive[i]);

		if (n < fewest)
			fewest = n;
	}
	return fewest;
}

/* Every living peer is in the lists of at least n seeds. */
static bool all_listed(const struct sim *s, unsigned n)
{
	for (uint32_t i = 0; i < s->peers.alive_n; i++)
		if (seeds_listing(s, s->peers.alive[i]) < n)
			return false;
	return true;
}

/* Returns a network of n peers that has settled. */
static struct sim *settled(const char *options, uint32_t n)
{
	struct sim *s = scenario(options);

	join(s, n);
	UNTIL(s, 10000, is_whole(s) && all_listed(s, s->options.seeds / 2 + 1));
	run(s, 5000);
	return s;
}

/* The life of a small network, in the order in which it happens. Each step
 * names the files of src/core that decide it. */
TEST(four_peers_join_one_speaks_one_dies_and_nothing_is_lost)
{
	struct sim *s = scenario("--seeds 3");
	uint32_t ann, ben, cleo, dan, hello, sorry;

	/* Ann registers with two of the three seeds. Both lists are empty, so
	 * there is nobody to dial (membership/registration.c, registry/). */
	ann = join(s, 1);
	UNTIL(s, 1000, seeds_listing(s, ann) == 2);
	assert_int_equal(links_of(s, ann), 0);

	/* Ben, Cleo and Dan get peers from the seeds, dial them and are let in
	 * (membership/overlay.c, admission.c): four peers, all linked. */
	ben = join(s, 1);
	cleo = join(s, 1);
	dan = join(s, 1);
	UNTIL(s, 5000,
	      links_of(s, ann) == 3 && links_of(s, ben) == 3 &&
		      links_of(s, cleo) == 3 && links_of(s, dan) == 3);

	/* Ann's message goes to all her neighbors, and from each to the others.
	 * A peer that gets it a second time answers with a Prune; the links
	 * that are left are a tree (gossip/broadcast/send.c, tree.c). */
	hello = speak(s, ann, 1);
	UNTIL(s, 1000, all_heard(s, hello));
	assert_int_equal(s->traffic.deliveries, 3);

	/* Ben is killed. His neighbors see the connection end and report him,
	 * and the seeds drop him (membership/liveness.c, death_reports.c). */
	peers_end(s, ben, END_PROCESS);
	UNTIL(s, 3000, seeds_listing(s, ben) == 0);
	assert_int_equal(links_of(s, ann), 2);

	/* The trees go on without him. */
	sorry = speak(s, ann, 1);
	UNTIL(s, 1000, all_heard(s, sorry));

	/* Ben starts again, under the same address, and fetches from a neighbor
	 * what was said before and while he was away (gossip/repair/have.c,
	 * pull.c). */
	ben = start_again(s, ben);
	UNTIL(s, 5000, heard(s, ben, hello) && heard(s, ben, sorry));

	/* The first message reached three peers, the second one two, because
	 * Ben was dead; then his second run got both. None came twice. */
	assert_int_equal(s->traffic.deliveries, 3 + 2 + 2);
	scenario_end(s);
}

/* --- joining ----------------------------------------------------------------
 */

TEST(many_peers_become_one_network_of_the_right_shape)
{
	struct sim *s = scenario("--seeds 3");

	join(s, 50);
	UNTIL(s, 10000, is_whole(s) && fewest_links(s) >= 4);
	ALWAYS(s, 30000, graph_degrees(s).max <= 12 && is_whole(s));
	scenario_end(s);
}

TEST(each_peer_registers_with_a_majority_of_the_seeds)
{
	static const unsigned seeds[] = { 1, 2, 3, 5 };
	char options[] = "--seeds N";

	EACH_ROW (i, seeds) {
		struct sim *s;
		uint32_t peer;

		options[sizeof options - 2] = (char)('0' + seeds[i]);
		s = scenario(options);
		peer = join(s, 1);
		UNTIL(s, 2000, seeds_listing(s, peer) == seeds[i] / 2 + 1);
		ALWAYS(s, 5000, seeds_listing(s, peer) == seeds[i] / 2 + 1);
		scenario_end(s);
	}
}

TEST(the_majority_is_another_one_for_other_peers)
{
	struct sim *s = settled("--seeds 3", 12);

	for (unsigned i = 0; i < 3; i++)
		assert_in_range(registry_count(s->seeds.v[i].registry), 1, 11);
	scenario_end(s);
}

TEST(silent_seeds_are_replaced_by_others)
{
	struct sim *s = scenario("--seeds 5");

	s->net.seeds_down = 1 | 2;
	join(s, 8);
	UNTIL(s, 15000, is_whole(s) && all_listed(s, 3));
	s->net.seeds_down |= 4; /* no majority is left */
	join(s, 1);
	UNTIL(s, 15000, is_whole(s));
	scenario_end(s);
}

TEST(peers_wait_for_seeds_that_come_later)
{
	struct sim *s = scenario("--seeds 3");

	s->net.seeds_down = 7;
	join(s, 5);
	run(s, 600000);
	assert_int_equal(graph_degrees(s).max, 0);
	s->net.seeds_down = 0;
	UNTIL(s, s->config.overlay.repair_max_ms + 10000, is_whole(s));
	scenario_end(s);
}

TEST(a_network_goes_on_without_seeds)
{
	struct sim *s = settled("--seeds 3", 12);

	s->net.seeds_down = 7;
	peers_end(s, 0, END_PROCESS);
	run(s, 10 * PERIOD_MS);
	speak(s, 5, 10);
	UNTIL(s, 2000, all_heard(s, 0));
	scenario_end(s);
}

TEST(lists_are_complete_one_period_after_all_seeds_forgot_everybody)
{
	struct sim *s = settled("--seeds 3", 20);

	seedside_restart(s);
	UNTIL(s, PERIOD_MS * 11 / 10 + 1000, all_listed(s, 2));
	scenario_end(s);
}

/* --- the dead and the silent
 * -------------------------------------------------- */

TEST(a_killed_peer_is_off_every_list_within_three_seconds)
{
	struct sim *s = settled("--seeds 3", 8);
	uint32_t fresh;

	peers_end(s, 2, END_PROCESS);
	UNTIL(s, 3000, seeds_listing(s, 2) == 0);
	fresh = join(s, 1);
	UNTIL(s, 1000, seeds_listing(s, fresh) == 2 && links_of(s, fresh) > 0);
	peers_end(s, fresh, END_PROCESS);
	UNTIL(s, 3000, seeds_listing(s, fresh) == 0);
	UNTIL(s, 10000, is_whole(s) && fewest_links(s) >= 4);
	assert_true(all_listed(s, 2));
	assert_int_equal(s->seeds.removed, 4); /* both, from two lists each */
	scenario_end(s);
}

TEST(a_fifth_of_a_network_may_be_killed_at_once)
{
	struct sim *s = settled("--seeds 3", 50);

	for (uint32_t i = 0; i < 10; i++)
		peers_end(s, i, END_PROCESS);
	speak(s, 20, 5);
	UNTIL(s, 10000, is_whole(s) && fewest_links(s) >= 4 && all_heard(s, 0));
	for (uint32_t i = 0; i < 10; i++)
		UNTIL(s, 10000, seeds_listing(s, i) == 0);
	UNTIL(s, 10000, all_listed(s, 2));
	scenario_end(s);
}

TEST(a_host_that_vanished_is_given_up_within_thirty_seconds)
{
	struct sim *s = settled("--seeds 3", 5);

	peers_end(s, 1, END_HOST);
	ALWAYS(s, 8000, links_of(s, 0) == 4); /* it may only be slow */
	UNTIL(s, 12000, links_of(s, 0) == 3);
	UNTIL(s, 10000, seeds_listing(s, 1) == 0);
	scenario_end(s);
}

TEST(a_short_pause_accuses_nobody)
{
	struct sim *s = settled("--seeds 3", 5);
	uint64_t deaths = s->seeds.deaths;

	peers_pause(s, 0, sim_now(s) + 8000);
	ALWAYS(s, 30000, links_of(s, 0) == 4 && s->seeds.deaths == deaths);
	scenario_end(s);
}

TEST(a_peer_that_slept_for_long_comes_back_and_catches_up)
{
	struct sim *s = settled("--seeds 3", 6);

	peers_pause(s, 0, sim_now(s) + 60000);
	speak(s, 3, 100);
	UNTIL(s, 40000, seeds_listing(s, 0) == 0);
	assert_false(heard(s, 0, 99));
	run(s, 30000);
	UNTIL(s, 10000, is_whole(s) && all_heard(s, 0));
	UNTIL(s, PERIOD_MS, all_listed(s, 2));
	scenario_end(s);
}

TEST(a_peer_that_leaves_is_off_the_lists_at_once_and_reported_by_nobody)
{
	struct sim *s = settled("--seeds 3", 6);

	peers_end(s, 4, END_LEAVE);
	UNTIL(s, 500, seeds_listing(s, 4) == 0);
	run(s, 30000);
	assert_int_equal(s->seeds.deaths, 2); /* its own report to two seeds */
	scenario_end(s);
}

TEST(a_successor_at_the_same_address_is_not_taken_for_the_dead)
{
	struct sim *s = settled("--seeds 3", 5);
	uint32_t peer = 0;

	for (unsigned i = 0; i < 10; i++) {
		peers_end(s, peer, END_PROCESS);
		run(s, 100 * i); /* reports of its death may still be on their
				    way */
		peer = start_again(s, peer);
		UNTIL(s, 10000, seeds_listing(s, peer) >= 2 && is_whole(s));
	}
	ALWAYS(s, 20000, seeds_listing(s, peer) >= 2 && is_whole(s));
	scenario_end(s);
}

TEST(forged_reports_remove_no_living_peer)
{
	struct sim *s = settled("--seeds 3", 5);
	struct effect e = { .kind = EF_DEATH };

	e.death.seeds = 7;
	e.death.death.id = peers_identity(&s->peers.v[1]);
	for (unsigned i = 0; i < 400; i++) {
		e.death.death.reason = i % (DEATH_REFUSED + 1);
		seedside_report(s, 0, &e);
		run(s, 10);
		assert_int_equal(seeds_listing(s, 1), 2);
	}
	scenario_end(s);
}

/* --- messages --------------------------------------------------------------
 */

TEST(a_late_peer_fetches_everything_once)
{
	struct sim *s = settled("--seeds 3", 5);
	struct slice any;
	uint64_t bytes;
	uint32_t late;

	speak(s, 0, 5000);
	UNTIL(s, 10000, all_heard(s, 0));
	run(s, 10000);
	bytes = s->traffic.cost.bytes;
	late = join(s, 1);
	UNTIL(s, 5000, all_heard(s, 0));
	any = batch_all(s->traffic.v[0].batch);
	assert_compare(s->traffic.cost.bytes - bytes, <,
		       6 * 5000 * slice_body_bytes(&any) / 5);
	assert_int_equal(node_stats(s->peers.v[late].node).recovered, 5000);
	scenario_end(s);
}

TEST(without_catch_up_a_peer_gets_only_what_is_said_from_now_on)
{
	struct sim *s = settled("--seeds 1 --set gossip.catch_up=no", 4);
	uint32_t late, first;

	speak(s, 0, 50);
	UNTIL(s, 5000, all_heard(s, 0));
	late = join(s, 1);
	run(s, 15000);
	for (uint32_t i = 0; i < 50; i++)
		assert_false(heard(s, late, i));
	first = speak(s, 1, 50);
	UNTIL(s, 5000, all_heard(s, first));
	scenario_end(s);
}

TEST(those_who_live_on_among_the_dying_miss_nothing)
{
	struct sim *s = settled("--seeds 3", 20);
	uint32_t victim = 10;

	for (unsigned second = 0; second < 40; second++) {
		for (uint32_t speaker = 0; speaker < 5; speaker++)
			speak(s, speaker, 20);
		run(s, 500);
		peers_end(s, victim++, second % 2 ? END_PROCESS : END_HOST);
		join(s, 1);
		run(s, 500);
	}
	UNTIL(s, 60000, is_whole(s) && all_heard(s, 0));
	assert_int_equal(s->traffic.reported_lost, 0);
	scenario_end(s);
}

TEST(all_speak_at_once_while_one_is_stopped)
{
	struct sim *s = settled("--seeds 1", 10);

	peers_pause(s, 9, sim_now(s) + 12000);
	for (unsigned i = 0; i < 200; i++) {
		for (uint32_t speaker = 0; speaker < 9; speaker++)
			speak(s, speaker, 10);
		run(s, 10);
	}
	UNTIL(s, 5000, heard(s, 0, s->traffic.n - 1));
	UNTIL(s, 30000, all_heard(s, 0));
	scenario_end(s);
}

/* --- a network that is cut
 * ---------------------------------------------------- */

TEST(a_network_that_was_cut_is_one_again_and_has_lost_nothing)
{
	struct sim *s = settled("--seeds 3", 12);
	uint64_t overdue = 0; /* gaps during cuts longer than lost_after */
	struct rng chance;

	rng_init(&chance, 40);
	for (unsigned round = 0; round < 40; round++) {
		uint32_t first = sim_chance(&chance, 6);
		uint64_t reported = s->traffic.reported_lost;
		int64_t due_ms = sim_now(s) + s->config.gossip.lost_after_ms;

		cut_off(s, first, 1 + sim_chance(&chance, 6));
		for (unsigned i = sim_chance(&chance, 60); i > 0; i--) {
			for (uint32_t speaker = 0; speaker < 12; speaker += 5)
				speak(s, speaker, 1);
			run(s, 500);
		}
		net_heal(s);
		UNTIL(s, 2 * PERIOD_MS, is_whole(s));
		/* Otherwise the next cut would prolong this one's holes. */
		UNTIL(s, 60000, all_heard(s, 0));
		if (sim_now(s) > due_ms)
			overdue += s->traffic.reported_lost - reported;
	}
	assert_int_equal(s->traffic.reported_lost, overdue);
	scenario_end(s);
}

TEST(halves_with_full_run_tables_exchange_their_stores)
{
	struct sim *s = settled("--seeds 3 --visitors 200 --visitor-rate 10 "
				"--set gossip.max_runs=50",
				2);
	uint64_t before;

	cut_off(s, 0, 1);
	UNTIL(s, 30000, links_of(s, 0) == 0 && links_of(s, 1) == 0);
	visitors_begin(s);
	UNTIL(s, 200000, visitors_over(s));
	before = s->traffic.deliveries;
	net_heal(s);
	UNTIL(s, 2 * PERIOD_MS, s->traffic.deliveries >= before + 2 * 50);
	scenario_end(s);
}

TEST(ages_of_more_than_max_runs_do_not_circle)
{
	struct sim *s = settled("--seeds 1 --set gossip.max_runs=4", 4);
	struct run_ages runs[10];
	struct message m = { .type = MSG_HAVE,
			     .have.ages = { runs, COUNT_OF(runs) } };

	for (uint32_t i = 0; i < COUNT_OF(runs); i++)
		runs[i] = (struct run_ages){ .run = { 1, peers_addr(1000 + i) },
					     .stamps = { { 1, PERIOD_MS } },
					     .n = 1 };
	forge(s, 0, 1, &m);
	ALWAYS(s, 5000, s->traffic.cost.have < 100);
	scenario_end(s);
}

/* --- nonsense ----------------------------------------------------------------
 */

TEST(nonsense_from_a_neighbor_harms_nobody)
{
	struct sim *s = settled("--seeds 1", 4);
	struct identity ghost = {
		7, { .ip = { 10, 9, 9, 9 }, .port = 1, .family = ADDR_V4 }
	};
	struct range wide = { ghost, 1, SEQ_MAX }, mine = wide;
	struct message m = { 0 };

	speak(s, 1, 5);
	mine.run = peers_identity(&s->peers.v[1]);
	for (unsigned i = 0; i < 200; i++) {
		struct range_list ranges = { i % 2 ? &wide : &mine, 1 };
		struct run_list runs = { &ghost, 1 };

		memset(&m, 0, sizeof m);
		m.type = (enum message_type[]){ MSG_HAVE, MSG_GET_DATA,
						MSG_NOT_FOUND, MSG_GRAFT,
						MSG_PRUNE }[i % 5];
		if (m.type == MSG_HAVE)
			m.have.ranges = ranges;
		else if (m.type == MSG_GET_DATA)
			m.get_data.ranges = ranges;
		else if (m.type == MSG_NOT_FOUND)
			m.not_found.ranges = ranges;
		else
			m.graft.runs = runs;
		forge(s, 0, 1, &m);
		run(s, 20);
	}
	speak(s, 1, 5);
	UNTIL(s, 10000, all_heard(s, 0));
	assert_true(are_linked(s, 0, 1));
	scenario_end(s);
}

/* Peer 0 is excluded, and the others take a new key within five seconds. */
TEST(a_hundred_peers_meet_again_under_a_new_key)
{
	struct sim *s = scenario("--seeds 3");

	join(s, 100);
	UNTIL(s, 10000, is_whole(s));
	run(s, 10000);
	for (uint32_t i = 1; i < 100; i++) {
		struct peer *p = &s->peers.v[i];
		struct event ev = { .kind = EV_MOVE,
				    .port = node_self(p->node)->addr.port };

		p->key = 1;
		peers_step(s, i, &ev, &(struct cause){ NOBODY, NOBODY, 0 });
		speak(s, 1 + i * 37 % 99, 1);
		run(s, 50);
	}
	peers_end(s, 0, END_PROCESS);
	UNTIL(s, 5000, is_whole(s) && all_heard(s, 0));
	scenario_end(s);
}
