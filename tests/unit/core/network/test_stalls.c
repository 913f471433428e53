/* Packet loss as the core sees it: TCP loses nothing, but stalls, and doubles
 * the stall with each further loss. Here a peer stalls on all its connections
 * at once, which is worse. test_network_faults.py loses real packets. */
#include "scenario.h"

#define PEERS 12
#define PUBLISHERS 3
#define ROUNDS 120
#define ROUND_MS 500
#define RETRANSMIT_MS 200

static void stall_some(struct sim *s, struct rng *chance, unsigned percent)
{
	for (uint32_t peer = 0; peer < PEERS; peer++) {
		int64_t ms = 0;

		while (sim_chance(chance, 100) < percent)
			ms = 2 * ms + RETRANSMIT_MS;
		if (ms > 0 && s->peers.v[peer].state != PEER_PAUSED)
			peers_pause(s, peer, sim_now(s) + ms);
	}
}

/* Returns a network in which all have heard a minute of messages. */
static struct sim *after_losses(unsigned percent)
{
	struct sim *s = scenario("--seeds 3 --latency 25-25");
	struct rng chance;

	rng_init(&chance, 1);
	join(s, PEERS);
	UNTIL(s, 10000, is_whole(s));
	for (unsigned round = 0; round < ROUNDS; round++) {
		for (uint32_t peer = 0; peer < PUBLISHERS; peer++)
			if (s->peers.v[peer].state != PEER_PAUSED)
				speak(s, peer, 10);
		stall_some(s, &chance, percent);
		run(s, ROUND_MS);
	}
	UNTIL(s, 60000, all_heard(s, 0));
	assert_int_equal(s->traffic.reported_lost, 0);
	return s;
}

static unsigned p99_ms(const struct sim *s)
{
	uint64_t left = 0;
	unsigned ms = HIST_MS;

	for (unsigned i = 0; i <= HIST_MS; i++)
		left += s->traffic.hist[i];
	assert_compare(left, >, 0);
	for (left /= 100; s->traffic.hist[ms] <= left; ms--)
		left -= s->traffic.hist[ms];
	return ms;
}

TEST(a_loss_of_five_percent_delays_little_and_accuses_nobody)
{
	struct sim *s = after_losses(5);

	assert_in_range(p99_ms(s), RETRANSMIT_MS, 2000);
	assert_int_equal(s->seeds.deaths, 0);
	scenario_end(s);
}

TEST(a_loss_of_thirty_percent_causes_reports_but_no_removal)
{
	struct sim *s = after_losses(30);

	assert_in_range(p99_ms(s), RETRANSMIT_MS, 20000);
	assert_compare(s->seeds.deaths, >, 0);
	assert_int_equal(s->seeds.removed, 0);
	scenario_end(s);
}
