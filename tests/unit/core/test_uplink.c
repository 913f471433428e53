/* What a link's pings show about this machine's uplink (R30). */
#include "core/neighbors/uplink.h"

#include "node_fixture.h"

#define SENT 10000

TEST(a_reply_is_judged_against_the_shortest_round_trip)
{
	static const struct {
		const char *what;
		int64_t least_ms, rtt_ms;
		bool calibrated, repeated;
		/* Expected; a pause of 0 means that the reply counts as idle.
		 */
		bool delayed;
		int64_t pause_ms, new_least_ms;
	} cases[] = {
		{ "the first sample", -1, 80, false, false, false, 0, 80 },
		{ "a shorter one", 400, 300, true, false, false, 0, 300 },
		{ "the most jitter", 400, 530, true, false, false, 0, 400 },
		{ "a short queue", 400, 531, true, false, false, 2124, 400 },
		{ "the probe's limit", 400, 600, true, false, false, 2400,
		  400 },
		{ "a full uplink", 400, 601, true, false, true, 2404, 400 },
		{ "a long queue", 400, 9000, true, false, true, 4000, 400 },
		{ "near, under load", 200, 200, false, false, false, 0, 200 },
		{ "far, or under load", 201, 201, false, false, true, 0, 201 },
		{ "a repeated ping", 400, 5, true, true, true, 0, 400 },
	};

	EACH_ROW (i, cases) {
		struct uplink u = { .least_ms = cases[i].least_ms,
				    .calibrated = cases[i].calibrated,
				    .delayed_ms =
					    cases[i].repeated ? SENT : 0 };
		int64_t now_ms = SENT + cases[i].rtt_ms;
		bool idle = cases[i].pause_ms == 0;

		uplink_on_reply(&u, SENT, now_ms);
		assert_int_equal(u.delayed_ms == SENT, cases[i].delayed);
		assert_int_equal(u.idle_ms == SENT, idle);
		assert_int_equal(u.busy_ms,
				 idle ? 0 : now_ms + cases[i].pause_ms);
		assert_int_equal(u.least_ms, cases[i].new_least_ms);
	}
}

TEST(an_unknown_round_trip_is_no_sample)
{
	struct uplink u = { .least_ms = 50 };

	uplink_note_rtt(&u, -1);
	assert_int_equal(u.least_ms, 50);
}

/* The wait began at 1000, and pings are 200 + 2 * 50 ms apart. */
TEST(the_uplink_is_idle_after_enough_prompt_pings)
{
	static const struct {
		const char *what;
		int64_t idle_ms, busy_ms, sent_ms;
		int pings;
		bool idle;
		int64_t next_ms;
	} cases[] = {
		{ "an earlier ping", 900, 0, 900, 2, false, 1300 },
		{ "too early", 1599, 0, 1599, 2, false, 1899 },
		{ "two of two", 1600, 0, 1600, 2, true, 1900 },
		{ "two of four", 1600, 0, 1600, 4, false, 1900 },
		{ "then a late reply", 1600, 3000, 1900, 2, false, 3300 },
		{ "two after the pause", 3600, 3000, 3600, 2, true, 3900 },
	};

	EACH_ROW (i, cases) {
		struct uplink u = { .least_ms = 50,
				    .idle_ms = cases[i].idle_ms,
				    .busy_ms = cases[i].busy_ms };
		int64_t next_ms;

		assert_int_equal(uplink_is_idle(&u, 1000, cases[i].pings,
						cases[i].sent_ms, &next_ms),
				 cases[i].idle);
		assert_int_equal(next_ms, cases[i].next_ms);
	}
}

/* Returns whether a reply after rtt_ms fails the probe, on a link whose
 * handshake took 400 ms. */
static bool fails_probe(bool born_in_transfer, int64_t rtt_ms)
{
	struct fixture *f = fixture_with_links(2);
	struct link_state *l = &f->node->n.links[0];
	struct message reply = { .type = MSG_LIVELINESS_REPLY };
	bool delayed;

	l->info.rtt_ms = 400;
	l->pinging = true;
	l->ping_ms = f->now += 10;
	link_event(f, 1, EV_TRICKLE);
	if (born_in_transfer)
		l->info.since_ms = f->now;
	f->now += rtt_ms;
	reply.liveliness_reply.nonce = l->ping_nonce;
	hear(f, 0, &reply);
	delayed = l->uplink.delayed_ms == l->ping_ms;
	fixture_free(f);
	return delayed;
}

TEST(a_handshake_during_a_slow_transfer_is_no_baseline)
{
	assert_false(fails_probe(false, 600));
	assert_true(fails_probe(false, 601));
	assert_true(fails_probe(true, 400));
}
