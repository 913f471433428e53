/* The traffic of an idle network, with the default settings and with the recipe
 * for metered links in docs/nat.md. */
#include "scenario.h"

#include "core/node_parts.h"

#define MINUTE_MS INT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)

/* Returns the options for the settings that the page shows. */
static const char *recipe(void)
{
	static char options[512];
	FILE *page = fopen("docs/nat.md", "r");
	char line[512], section[32] = "", key[32], value[32];
	int n = 0;

	assert_non_null(page);
	do
		assert_non_null(fgets(line, sizeof line, page));
	while (strcmp(line, "## Metered links\n") != 0);
	while (fgets(line, sizeof line, page) != NULL && line[0] != '#') {
		if (sscanf(line, "%*[ ][%31[a-z]]", section) == 1)
			continue;
		if (sscanf(line, "%*[ ]%31[a-z_] = %31s", key, value) == 2)
			n += snprintf(options + n, sizeof options - (size_t)n,
				      " --set %s.%s=%s", section, key, value);
	}
	assert_int_equal(fclose(page), 0);
	return options;
}

static struct sim *settled(const char *options, uint32_t peers)
{
	struct sim *s = scenario(options);

	join(s, peers);
	run(s, 30 * MINUTE_MS);
	assert_true(is_whole(s));
	return s;
}

struct hour {
	uint64_t pings;  /* on each link, of both ends */
	uint64_t rounds; /* of the first peer with the seeds */
};

static struct hour count_hour(struct sim *s)
{
	const struct round *r = &s->peers.v[0].node->m.registration.round;
	int64_t last_ms = r->deadline_ms;
	uint64_t ends = 0;
	struct hour h = { 0 };

	for (uint32_t i = 0; i < s->peers.n; i++)
		h.pings -= s->peers.v[i].node->n.nonces;
	for (int64_t ms = 0; ms < HOUR_MS; ms += 1000) {
		run(s, 1000);
		h.rounds += r->deadline_ms != last_ms;
		last_ms = r->deadline_ms;
		for (uint32_t i = 0; i < s->peers.n; i++)
			ends += links_of(s, i);
	}
	for (uint32_t i = 0; i < s->peers.n; i++)
		h.pings += s->peers.v[i].node->n.nonces;
	h.pings = h.pings * 2 * (HOUR_MS / 1000) / ends;
	return h;
}

TEST(an_idle_link_carries_one_ping_per_interval)
{
	struct sim *s = settled("", 10);

	assert_in_range(count_hour(s).pings, 700, 780);
	scenario_end(s);
}

/* Three peers never have enough links, so they keep asking the seeds. */
TEST(the_recipe_pings_once_a_minute_and_rarely_asks_the_seeds)
{
	for (uint32_t peers = 3; peers <= 10; peers += 7) {
		struct sim *s = settled(recipe(), peers);
		struct hour h = count_hour(s);

		assert_in_range(h.pings, 55, 70);
		assert_in_range(h.rounds, 5, 22);
		assert_int_equal(s->seeds.deaths, 0);
		scenario_end(s);
	}
}

static void check_price(const char *options, int64_t absent_ms,
			int64_t rejoin_ms)
{
	struct sim *s = settled(options, 10);

	peers_end(s, 9, END_HOST);
	UNTIL(s, absent_ms, seeds_listing(s, 9) == 0);
	/* The outage cuts it off from the seeds, too. */
	cut_off(s, 8, 1);
	s->net.seeds_down = 2;
	run(s, HOUR_MS);
	assert_int_equal(links_of(s, 8), 0);
	s->net.seeds_down = 0;
	net_heal(s);
	UNTIL(s, rejoin_ms, is_whole(s) && seeds_listing(s, 8) > 0);
	scenario_end(s);
}

TEST(the_price_of_the_recipe_is_as_stated)
{
	check_price("", 35000, MINUTE_MS);
	check_price(recipe(), 200000, 8 * MINUTE_MS);
}

TEST(applying_the_recipe_machine_by_machine_causes_no_false_death)
{
	struct sim *metered = scenario(recipe()), *s = settled("", 10);

	for (uint32_t i = 0; i < s->peers.n; i++) {
		peers_step(s, i,
			   &(struct event){ .kind = EV_CONFIG,
					    .config = &metered->config },
			   &(struct cause){ NOBODY, NOBODY, 0 });
		run(s, 10 * MINUTE_MS);
		assert_true(is_whole(s));
	}
	assert_int_equal(s->seeds.deaths, 0);
	scenario_end(s);
	scenario_end(metered);
}

TEST(many_runs_do_not_burden_new_links)
{
	struct sim *s = scenario("--through-codec --full-checks");
	uint32_t last = join(s, 16) + 15;
	uint64_t bytes[2];

	for (unsigned i = 1; i <= 60; i++) {
		UNTIL(s, MINUTE_MS, links_of(s, last) > 0);
		speak(s, last, 1);
		run(s, 1000);
		peers_end(s, last, END_LEAVE);
		run(s, 1000);
		last = start_again(s, last);
		if (i % 30 != 0)
			continue;
		run(s, 2 * MINUTE_MS);
		bytes[i / 60] = s->traffic.cost.bytes;
		run(s, 10 * MINUTE_MS);
		bytes[i / 60] = s->traffic.cost.bytes - bytes[i / 60];
	}
	/* Sums begin above 30 runs, and two of these peers lack them. */
	assert_in_range(bytes[1], 1, bytes[0]);
	cut_off(s, 0, 8);
	run(s, MINUTE_MS);
	speak(s, 0, 3);
	speak(s, 9, 3);
	run(s, MINUTE_MS);
	net_heal(s);
	UNTIL(s, 10 * MINUTE_MS, all_heard(s, 0));
	scenario_end(s);
}
