/* One test, one small network: real cores and real seeds on the simulator's
 * clock, so that a timeout of a minute costs a millisecond and no test can be
 * late.
 *
 *	struct sim *s = scenario("--seeds 3 --set seed.period=10s");
 *	uint32_t first = join(s, 5);
 *
 *	UNTIL(s, 10000, is_whole(s));
 *	peers_end(s, first, END_PROCESS);
 *	UNTIL(s, 3000, seeds_listing(s, first) == 0);
 *	scenario_end(s);
 *
 * Peers and messages are named by number, in the order in which they came.
 * peers.h has what can happen to a peer, traffic.h how it publishes. The rules
 * of docs/rules.md are checked after every step; a breach fails the test.
 */
#ifndef SCENARIO_H
#define SCENARIO_H

#include "test.h"

#include "sim/graph.h"
#include "sim/sim.h"

/* Options as for build/sim, with room for 100 peers and 20,000 messages. */
struct sim *scenario(const char *options);
void scenario_end(struct sim *s);

/* Runs for ms of virtual time. */
void run(struct sim *s, int64_t ms);

/* Steps until the condition holds; fails after `ms` of virtual time. */
#define UNTIL(s, ms, holds)                                                 \
	do {                                                                \
		int64_t end_ = sim_now(s) + (ms);                           \
		while (!(holds) && sim_now(s) < end_)                       \
			run(s, 10);                                         \
		if (!(holds))                                               \
			fail_msg("not within %lld ms: %s", (long long)(ms), \
				 #holds);                                   \
	} while (0)

/* Steps for `ms`, and fails as soon as the condition does not hold. */
#define ALWAYS(s, ms, holds)                                          \
	do {                                                          \
		int64_t end_ = sim_now(s) + (ms);                     \
		for (; sim_now(s) < end_; run(s, 10))                 \
			if (!(holds))                                 \
				fail_msg("not any more: %s", #holds); \
	} while (0)

/* Starts n peers; returns the number of the first. */
uint32_t join(struct sim *s, uint32_t n);
/* Another run at the address of one that ended; returns its number. */
uint32_t start_again(struct sim *s, uint32_t peer);
/* That peer publishes n messages; returns the number of the first. */
uint32_t speak(struct sim *s, uint32_t peer, uint32_t n);
/* Peers first .. first+n-1, and the seeds with an odd number, cannot reach the
 * others any more; net_heal ends that. */
void cut_off(struct sim *s, uint32_t first, uint32_t n);
/* Delivers a forged control message to `to`, as if from its neighbor `from`. */
void forge(struct sim *s, uint32_t from, uint32_t to, const struct message *m);

/* All living peers are one network. */
bool is_whole(const struct sim *s);
bool are_linked(const struct sim *s, uint32_t a, uint32_t b);
unsigned links_of(const struct sim *s, uint32_t peer);
/* How many seeds have this run of the peer in their lists. */
unsigned seeds_listing(const struct sim *s, uint32_t peer);
/* Returns whether all living peers have all messages from that one on. */
bool all_heard(const struct sim *s, uint32_t first_message);
bool heard(const struct sim *s, uint32_t peer, uint32_t message);

#endif
