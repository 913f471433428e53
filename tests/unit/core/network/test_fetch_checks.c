/* The simulator's checks of fetching (R10) fire when the rule is broken. The
 * core keeps the rule, so the tests make up its state. */
#include "scenario.h"

#include "core/node_parts.h"
#include "sim/shops.h"

/* Returns the breaches that the simulator has found, and ends it. */
static uint64_t breaches_of(struct sim *s)
{
	uint64_t violations = s->check.violations;

	sim_free(s);
	return violations;
}

/* Makes peer 0 want seq 1 of the run, from that link or LINK_NONE. */
static void want_first(struct sim *s, const struct identity *run, uint8_t asked)
{
	struct wants *w = &s->peers.v[0].node->g.wants;
	struct announcement a = { .link = 1, .due_ms = sim_now(s) + 1000 };
	unsigned looks = 1;

	assert_true(wants_announce(w, run, NULL, &(struct span){ 1, 1 }, &a,
				   &looks));
	wants_overlapping(w, run, 1, 1)->asked = asked;
}

TEST(wide_request_that_overtakes_too_much_is_a_breach)
{
	static const struct {
		const char *name;
		uint8_t asked; /* for seq 1; the request goes to link 0 */
		uint64_t last, limit, breaches;
	} rows[] = {
		{ "as far as sizes are known", 1, 4096, 1 << 20, 0 },
		{ "one message farther", 1, 4097, 1 << 20, 1 },
		{ "behind its own link", 0, 9000, 1 << 20, 0 },
		{ "past what is not requested", LINK_NONE, 300, 1 << 20, 1 },
		{ "a usual request", LINK_NONE, 200, 0, 0 },
	};

	EACH_NAMED_ROW (i, rows) {
		struct sim *s = scenario("");
		struct range v = { .first = 2, .last = rows[i].last };
		struct msg_get_data m = { .ranges = { &v, 1 },
					  .limit = rows[i].limit };

		join(s, 2);
		UNTIL(s, 10000, is_whole(s));
		v.run = peers_identity(&s->peers.v[1]);
		want_first(s, &v.run, rows[i].asked);
		s->effects.v[0] =
			(struct effect){ .kind = EF_SAY,
					 .links = link_bit(0),
					 .say = { .type = MSG_GET_DATA,
						  .get_data = m } };
		s->effects.n = 1;
		check_step(s, 0, &(struct event){ .kind = EV_MESSAGES });
		assert_int_equal(breaches_of(s), rows[i].breaches);
	}
}

TEST(loss_of_what_a_fast_neighbor_held_for_eight_seconds_is_a_breach)
{
	for (uint32_t seconds = 7; seconds <= 8; seconds++) {
		struct sim *s = scenario("");
		uint32_t *offered_s =
			sim_alloc(s->traffic.max, sizeof *offered_s);
		uint32_t message;

		join(s, 2);
		UNTIL(s, 10000, is_whole(s));
		message = speak(s, 1, 1);
		offered_s[message] = seconds;
		s->peers.v[0].offered_s = offered_s;
		shops_check_loss(s, 0, message);
		assert_int_equal(breaches_of(s), seconds == 8);
	}
}
