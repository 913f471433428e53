/* Whole networks that recognize duplicates by their hashes alone: the linker
 * replaces the check by sequence number with one that finds nothing. */
#include "scenario.h"

#include "core/gossip/store/origins.h"

#define PEERS 12
#define MESSAGES 20 /* of each peer; together they fit into the set */

static unsigned seq_checks;

__typeof__(origins_cut_to_covered) __wrap_origins_cut_to_covered;

bool __wrap_origins_cut_to_covered(const struct origins *o,
				   const struct origin *r, struct slice *v)
{
	(void)o, (void)r, (void)v;
	seq_checks++;
	return false;
}

TEST(a_network_with_cycles_delivers_each_message_once)
{
	struct sim *s = scenario("--seeds 3");
	uint32_t first = join(s, PEERS);

	run(s, 10000);
	for (uint32_t i = 0; i < PEERS; i++)
		speak(s, first + i, MESSAGES);
	UNTIL(s, 5000, all_heard(s, 0));
	run(s, 5000);
	assert_compare(seq_checks, >, 0);
	assert_compare(s->traffic.cost.copies, >, s->traffic.deliveries + 100);
	assert_int_equal(s->traffic.deliveries, PEERS * MESSAGES * (PEERS - 1));
	assert_int_equal(s->traffic.duplicates, 0);
	scenario_end(s);
}

TEST(a_publisher_recognizes_its_own_message)
{
	struct sim *s = scenario("--seeds 1");
	uint32_t peer = join(s, 2);
	struct event echo = { .kind = EV_MESSAGES };
	struct effects out;

	UNTIL(s, 5000, links_of(s, peer) == 1);
	echo.messages.v = traffic_slice(s, speak(s, peer, 1), 1);
	effects_init(&out);
	node_step(s->peers.v[peer].node, sim_now(s), &echo, &out);
	assert_compare(out.n, >, 0);
	assert_int_equal(out.v[0].kind, EF_DUPLICATE);
	effects_free(&out);
	scenario_end(s);
}
