/* Simulated networks of a few servers and many members behind NAT (R28). */
#include "scenario.h"

#include "core/node_parts.h"

#define PEERS_MAX 200
#define MINUTE_MS INT64_C(60000)
#define DRAWS 3 /* random networks of each size */

static const uint32_t server_counts[] = { 1, 2, 3, 8 };

static uint32_t join_as(struct sim *s, enum reach reach, uint32_t n)
{
	s->peers.reach = reach;
	return join(s, n);
}

/* Starts the servers, at the first places, and then all others at once. */
static struct sim *fleet(unsigned draw, uint32_t servers, enum reach reach,
			 uint32_t others)
{
	char options[64];
	struct sim *s;

	snprintf(options, sizeof options,
		 "--seeds 3 --peers %d --messages 10 --seed %u", PEERS_MAX,
		 draw + 1);
	s = scenario(options);
	join(s, servers);
	run(s, 5000);
	join_as(s, reach, others);
	return s;
}

static void stays_whole(struct sim *s, int64_t ms)
{
	for (; ms > 0; ms -= 1000) {
		run(s, 1000);
		assert_true(is_whole(s));
	}
}

static unsigned dials_within(struct sim *s, int64_t ms)
{
	unsigned dials = 0;

	for (uint32_t i = 0; i < s->peers.n; i++)
		dials -= s->peers.v[i].node->m.overlay.dial_ids;
	run(s, ms);
	for (uint32_t i = 0; i < s->peers.n; i++)
		dials += s->peers.v[i].node->m.overlay.dial_ids;
	return dials;
}

static void stop_seeds(struct sim *s)
{
	s->net.seeds_down = UINT64_MAX;
	net_reset_relayed(s);
}

static void reopen_lines(struct sim *s)
{
	for (uint32_t i = 0; i < s->peers.n; i++) {
		struct event ev = { .kind = EV_LINE };

		if (s->peers.v[i].reach != REACH_RELAYED)
			continue;
		ev.line.addr = peers_identity(&s->peers.v[i]).addr;
		peers_step(s, i, &ev, &(struct cause){ NOBODY, NOBODY, 0 });
		run(s, 30);
	}
}

enum restart { DAEMONS_ONLY, DAEMONS_FIRST, LINES_FIRST, RESTARTS };

static void restart_servers(struct sim *s, uint32_t servers, enum restart how)
{
	for (uint32_t i = 0; i < servers; i++)
		peers_end(s, s->peers.at[i], END_PROCESS);
	if (how != DAEMONS_ONLY) {
		stop_seeds(s);
		seedside_restart(s);
	}
	run(s, 20000);
	s->net.seeds_down = 0;
	if (how == LINES_FIRST)
		reopen_lines(s);
	for (uint32_t i = 0; i < servers; i++)
		peers_start(s, i);
	if (how == DAEMONS_FIRST)
		reopen_lines(s);
}

TEST(relayed_members_form_no_islands_when_all_servers_restart)
{
	static const uint32_t relayed[] = { 6, 20, 60 };

	for (unsigned i = 0; i < DRAWS * COUNT_OF(server_counts); i++) {
		uint32_t servers = server_counts[i % COUNT_OF(server_counts)];
		struct sim *s = fleet(i, servers, REACH_RELAYED,
				      relayed[i % COUNT_OF(relayed)]);

		for (enum restart how = 0; how < RESTARTS; how++) {
			run(s, 5000);
			stays_whole(s, 2 * MINUTE_MS);
			restart_servers(s, servers, how);
		}
		run(s, 5000);
		stays_whole(s, 2 * MINUTE_MS);
		scenario_end(s);
	}
}

TEST(settled_relayed_members_dial_only_to_rotate)
{
	struct sim *s = fleet(0, 8, REACH_RELAYED, 100);

	run(s, 10000);
	assert_in_range(dials_within(s, 2 * MINUTE_MS), 1, 3 * s->peers.n);
	scenario_end(s);
}

TEST(a_few_relayed_members_work_with_all_seeds_down)
{
	struct sim *s = fleet(0, 3, REACH_RELAYED, 8);
	uint32_t message;

	run(s, 5 * MINUTE_MS);
	stop_seeds(s);
	stays_whole(s, MINUTE_MS);
	message = speak(s, 10, 1);
	UNTIL(s, 3000, all_heard(s, message));
	scenario_end(s);
}

static bool is_triangle(const struct sim *s)
{
	const uint32_t *at = s->peers.at;

	return are_linked(s, at[0], at[1]) && are_linked(s, at[1], at[2]) &&
	       are_linked(s, at[0], at[2]);
}

TEST(undialable_members_never_separate_three_servers)
{
	struct sim *s = fleet(0, 3, REACH_NONE, 40);

	ALWAYS(s, 10 * MINUTE_MS, is_triangle(s));
	for (enum restart how = 0; how < LINES_FIRST; how++) {
		restart_servers(s, 3, how);
		UNTIL(s, 5000, is_triangle(s));
		ALWAYS(s, 2 * MINUTE_MS, is_triangle(s));
	}
	scenario_end(s);
}

TEST(undialable_members_that_fit_stop_evicting_and_back_off)
{
	struct sim *s = fleet(0, 5, REACH_NONE, 36);

	run(s, 3 * MINUTE_MS);
	stays_whole(s, 3 * MINUTE_MS);
	/* Two repairs and a rotation a minute, and no redirects. */
	assert_in_range(dials_within(s, MINUTE_MS), 1, 36 * 15);
	scenario_end(s);
}

TEST(new_servers_get_links_to_servers_that_undialable_members_fill)
{
	struct sim *s = fleet(0, 5, REACH_NONE, 40);
	uint32_t first;
	unsigned links = 0;

	run(s, 3 * MINUTE_MS);
	first = join_as(s, REACH_DIRECT, 2);
	run(s, 2000);
	for (uint32_t i = 0; i < 5; i++)
		links += are_linked(s, first, i);
	assert_in_range(links, 3, 5);
	scenario_end(s);
}

TEST(halves_that_undialable_members_fill_merge_after_a_partition)
{
	struct sim *s = fleet(0, 10, REACH_NONE, 90);
	uint32_t part[PEERS_MAX];

	for (uint32_t i = 0; i < s->peers.n; i++)
		s->peers.v[i].half = i % 2;
	net_split(s);
	run(s, 5 * MINUTE_MS);
	net_heal(s);
	run(s, 2 * MINUTE_MS);
	graph_parts(s, false, part);
	for (uint32_t i = 1; i < 10; i++)
		assert_int_equal(part[i], part[0]);
	scenario_end(s);
}
