#include "ages_fixture.h"
#include "core/persist.h"
#include "core/stream.h"

enum { INSIDE, OUTSIDE }; /* links */
enum kind { DIRECT, RELAYED, ALL_RELAYED };

#define STORE 40

static void seed_fails(struct fixture *f, unsigned seed, bool unreached)
{
	f->now++;
	step(f, &(struct event){ .kind = EV_SEED,
				 .seed = { .seed = seed,
					   .question = ASK_LIST,
					   .unreached = unreached } });
}

static void lose_seeds(struct fixture *f)
{
	play(f, "pass 5000");
	seed_fails(f, 0, true);
	seed_fails(f, 1, true);
}

static void link_to(struct fixture *f, uint8_t slot)
{
	struct msg_peer_request m = { .id = number_id(slot),
				      .listed = true,
				      LINK_OFFERS };

	if (slot == INSIDE && addr_is_relayed(&node_self(f->node)->addr))
		m.id.addr = relayed_addr(1);
	assert_int_equal(request_as(f, &m), slot);
}

static struct fixture *unstarted(enum kind kind)
{
	struct fixture *f = fixture_new(2);
	struct known_peer office = { number_addr(OUTSIDE), true };
	struct node_options o = { .config = &f->config,
				  .self = number_id(SELF),
				  .journaled = true,
				  .known = &office,
				  .known_count = kind == RELAYED };

	if (kind != DIRECT)
		o.self.addr = relayed_addr(SELF);
	f->config.gossip.store_messages = STORE;
	f->config.overlay.dials = 1;
	node_free(f->node);
	f->node = node_new(&o);
	return f;
}

static struct fixture *daemon_of(enum kind kind)
{
	struct fixture *f = unstarted(kind);

	start(f);
	seed_fails(f, 0, false);
	link_to(f, INSIDE);
	return f;
}

/* Publishes messages, which the neighbor inside acknowledges. */
static void sell(struct fixture *f, int count)
{
	while (count-- > 0) {
		play(f, "size 1000; publish");
		step_kind(f, EV_SYNC);
		answer_ping(f, INSIDE);
		assert_int_equal(node_outlook(f->node).taken,
				 stats(f).published);
	}
}

#define assert_queued(f, n) assert_int_equal(node_outlook((f)->node).unacked, n)

static void hear_view(struct fixture *f, uint8_t slot, uint64_t through)
{
	hear(f, slot,
	     &(struct message){ .type = MSG_VIEW, .view.through = through });
}

static void answer_look(struct fixture *f, uint64_t through)
{
	assert_true(wait_said(f, MSG_LOOK, 1000));
	assert_int_equal(said(f, MSG_LOOK)->links, link_bit(OUTSIDE));
	assert_int_equal(sent_to(f), 0);
	hear_view(f, OUTSIDE, through);
}

static struct fixture *with_backlog(enum kind kind)
{
	struct fixture *f = daemon_of(kind);

	lose_seeds(f);
	sell(f, 15);
	seed_fails(f, 0, false);
	assert_false(node_outlook(f->node).outage);
	return f;
}

TEST(messages_since_the_last_contact_are_queued_once_all_seeds_are_silent)
{
	struct fixture *f = daemon_of(RELAYED);

	sell(f, 1);
	play(f, "pass 10000");
	sell(f, 1); /* it may still be crossing a slow line */
	play(f, "pass 85000");
	seed_fails(f, 1, false);
	sell(f, 1);
	seed_fails(f, 0, true);
	seed_fails(f, 0, true);
	assert_queued(f, 0);
	seed_fails(f, 1, true);
	assert_true(node_outlook(f->node).outage);
	sell(f, 1);
	play(f, "0 has me1-4; 0 sends a1-99");
	assert_queued(f, 3);
	fixture_free(f);
}

TEST(a_burst_before_the_outage_makes_no_publisher_wait)
{
	for (int alone = 0; alone < 2; alone++) {
		struct fixture *f = daemon_of(RELAYED);

		sell(f, STORE);
		if (alone)
			play(f, "0 drops");
		lose_seeds(f);
		assert_queued(f, alone ? 0 : STORE / 4);
		fixture_free(f);
	}
}

TEST(only_a_daemon_that_has_lost_its_backbone_queues_over_half_a_store)
{
	for (enum kind kind = DIRECT; kind <= ALL_RELAYED; kind++) {
		struct fixture *f = daemon_of(kind);

		lose_seeds(f);
		sell(f, STORE / 2);
		assert_queued(f, STORE / 2);
		sell(f, 1);
		assert_int_equal(node_outlook(f->node).unacked > STORE / 2,
				 kind == RELAYED);
		fixture_free(f);
	}
}

TEST(a_backbone_link_ends_the_outage_without_a_seed)
{
	struct fixture *f = daemon_of(RELAYED);

	lose_seeds(f);
	sell(f, 1);
	link_to(f, OUTSIDE);
	assert_int_equal(sent_count(f, OUTSIDE), 1);
	answer_ping(f, OUTSIDE);
	lose_seeds(f);
	sell(f, 1);
	assert_queued(f, 0);
	fixture_free(f);
}

static void move_to(struct fixture *f, struct addr a)
{
	step(f, &(struct event){ .kind = EV_LINE,
				 .line = { .addr = node_self(f->node)->addr,
					   .direct = a } });
}

static void become_edge(struct fixture *f)
{
	move_to(f, edge_address(&(struct edge_id){ { 7 } }));
}

TEST(what_only_another_shop_has_is_queued_while_the_daemon_is_an_edge)
{
	struct fixture *f = daemon_of(RELAYED);

	sell(f, 2);
	assert_queued(f, 0);
	become_edge(f);
	assert_queued(f, 2);
	seed_fails(f, 0, false);
	play(f, "pass 200000");
	step_kind(f, EV_SYNC);
	assert_queued(f, 2);

	move_to(f, relayed_addr(SELF));
	link_to(f, INSIDE);
	step_kind(f, EV_SYNC);
	assert_queued(f, 2);
	link_to(f, OUTSIDE);
	assert_int_equal(sent_count(f, OUTSIDE), 2);
	answer_ping(f, OUTSIDE);
	assert_queued(f, 0);
	fixture_free(f);
}

static void hear_have(struct fixture *f, struct range r)
{
	hear(f, 0,
	     &(struct message){ .type = MSG_HAVE, .have.ranges = { &r, 1 } });
}

TEST(an_edge_keeps_a_message_that_its_full_member_skips)
{
	struct fixture *f = daemon_of(RELAYED);
	struct identity run = *node_self(f->node);
	struct effect dial;

	sell(f, 3);
	play(f, "0 drops");
	become_edge(f);
	assert_queued(f, 3);
	step(f, &(struct event){ EV_DIAL, .dial = number_addr(OUTSIDE) });
	dial = *effect_one(f, EF_DIAL);
	dial_replies(f, dial.dial.id,
		     &(struct msg_peer_reply){
			     PEER_ACCEPTED, number_id(OUTSIDE), LINK_OFFERS });
	hear_have(f, (struct range){ .run = run, .first = 1, .last = 1 });
	hear_have(f, (struct range){ .run = run, .first = 3, .last = 3 });
	assert_queued(f, 2);
	hear_have(f, (struct range){ .run = run, .first = 1, .last = 3 });
	assert_queued(f, 0);
	fixture_free(f);
}

/* A seed that refuses the old key is no outage for a direct member. */
TEST(a_direct_neighbor_may_be_a_shop_too_however_late_the_new_key_comes)
{
	struct fixture *f = daemon_of(DIRECT);

	sell(f, 2);
	f->now += 600000;
	seed_fails(f, 0, false);
	assert_queued(f, 0);
	become_edge(f);
	assert_queued(f, 2);
	fixture_free(f);
}

TEST(messages_from_long_before_a_seed_took_the_old_key_are_not_queued_again)
{
	struct fixture *f = daemon_of(DIRECT);

	sell(f, 2);
	f->now += 600000;
	step(f,
	     &(struct event){ .kind = EV_SEED,
			      .seed = { .question = ASK_LIST,
					.answered = true,
					.list = &(struct msg_peer_list){} } });
	sell(f, 1);
	become_edge(f);
	assert_queued(f, 1);
	fixture_free(f);
}

TEST(a_new_link_inside_releases_nothing)
{
	for (enum kind kind = DIRECT; kind <= ALL_RELAYED; kind++) {
		struct fixture *f = daemon_of(kind);

		lose_seeds(f);
		sell(f, 1);
		if (kind == RELAYED)
			seed_fails(f, 0, false);
		play(f, "0 drops");
		link_to(f, INSIDE);
		sell(f, 1);
		hear_view(f, INSIDE, 2);
		assert_queued(f, 2);
		fixture_free(f);
	}
}

TEST(a_backlog_that_is_being_fetched_is_not_pushed)
{
	for (enum kind kind = DIRECT; kind <= ALL_RELAYED; kind++) {
		struct fixture *f = with_backlog(kind);

		link_to(f, OUTSIDE);
		for (int i = 0; i < 200; i++) {
			assert_int_equal(sent_to(f), 0);
			play(f, "1 asks a1");
			answer_look(f, 0);
		}
		for (uint64_t seq = 1; seq <= 15; seq++) {
			assert_queued(f, 15);
			sell(f, 1);
			answer_look(f, seq);
			assert_int_equal(sent_to(f), 0);
		}
		assert_queued(f, 0);
		fixture_free(f);
	}
}

TEST(a_backlog_that_is_not_fetched_is_pushed)
{
	for (int answers = 0; answers < 2; answers++) {
		struct fixture *f = with_backlog(RELAYED);

		link_to(f, OUTSIDE);
		for (int i = 0; answers && i < 4; i++)
			answer_look(f, 0);
		assert_true(answers || tick_heard_until(f, EF_SEND, 60000));
		assert_int_equal(sent_count(f, OUTSIDE), 15);
		answer_ping(f, OUTSIDE);
		assert_queued(f, 0);
		fixture_free(f);
	}
}

TEST(any_neighbor_suffices_two_minutes_after_a_seed_is_back)
{
	struct fixture *f = with_backlog(DIRECT);

	play(f, "pass 119000");
	assert_queued(f, 15);
	play(f, "pass 1000");
	assert_queued(f, 0);
	fixture_free(f);
}

/* The earlier run may have ended before it noticed the outage. */
TEST(the_queue_outlasts_a_restart)
{
	for (uint64_t acked = 1; acked <= 2; acked++) {
		struct fixture *f = unstarted(RELAYED);
		struct saved_run run = { other_run(1), .own = true,
					 .acked = acked };
		struct ev_restore part = { .run = &run };
		struct event ev = { .kind = EV_RESTORE, .restore = &part };

		node_step(f->node, f->now, &ev, &f->fx);
		for (uint64_t seq = 1; seq <= 2; seq++) {
			struct saved_batch b = { .came_ms =
							 (int64_t)seq * 100000,
						 .own = true };

			b.v = batch_all(batch_of(&run.id, seq, seq, "sale"));
			part = (struct ev_restore){ .batch = &b };
			node_step(f->node, f->now, &ev, &f->fx);
			batch_release(b.v.batch);
		}
		start(f);
		link_to(f, INSIDE);
		answer_ping(f, INSIDE);
		assert_queued(f, 2 - acked);
		lose_seeds(f);
		assert_queued(f, 1);
		link_to(f, OUTSIDE);
		answer_ping(f, OUTSIDE);
		assert_queued(f, 0);
		fixture_free(f);
	}
}

TEST(half_a_store_is_also_measured_in_bytes)
{
	struct fixture *f = with_backlog(DIRECT);

	f->node->g.store.bytes_max = 2 * node_outlook(f->node).unacked_bytes;
	sell(f, 1);
	assert_compare(node_outlook(f->node).unacked, <=, 1);
	fixture_free(f);
}

TEST(a_neighbor_that_keeps_nothing_does_not_end_the_outage)
{
	struct fixture *f = daemon_of(RELAYED);
	struct msg_peer_request m = { .id = number_id(OUTSIDE),
				      .listed = true,
				      .says_keeps = true };

	lose_seeds(f);
	assert_int_equal(request_as(f, &m), OUTSIDE);
	sell(f, 1);
	assert_true(node_outlook(f->node).outage);
	fixture_free(f);
}

TEST(a_view_of_another_run_releases_nothing)
{
	struct fixture *f = with_backlog(RELAYED);

	link_to(f, OUTSIDE);
	assert_true(wait_said(f, MSG_LOOK, 1000));
	f->node->g.links[OUTSIDE].look_run++;
	hear_view(f, OUTSIDE, 15);
	assert_queued(f, 15);
	fixture_free(f);
}

static void hear_hops(struct fixture *f, uint64_t hops)
{
	hear(f, INSIDE,
	     &(struct message){ .type = MSG_LIVELINESS_REPLY,
				.liveliness_reply.keeper_hops = hops });
	step_kind(f, EV_SYNC);
}

TEST(no_publisher_waits_if_the_backbone_is_reached_through_a_neighbor)
{
	struct fixture *f = daemon_of(RELAYED);

	lose_seeds(f);
	sell(f, STORE / 2 + 1);
	hear_hops(f, 1); /* the line may just have returned */
	assert_queued(f, STORE / 2 + 1);
	seed_fails(f, 0, true); /* and have failed again */
	assert_queued(f, STORE / 2 + 1);
	f->now += 90000;
	seed_fails(f, 0, true);
	assert_queued(f, 0);
	hear_hops(f, 0);
	sell(f, STORE / 2 + 1);
	assert_queued(f, STORE / 2 + 1);
	fixture_free(f);
}

static uint64_t reported_hops(struct fixture *f)
{
	hear(f, INSIDE, &(struct message){ .type = MSG_LIVELINESS });
	return said(f, MSG_LIVELINESS_REPLY)->say.liveliness_reply.keeper_hops;
}

TEST(relayed_neighbors_report_their_distance_to_the_backbone)
{
	struct fixture *f = daemon_of(RELAYED);
	struct msg_peer_request m = { .id = { 1, relayed_addr(2) } };

	link_to(f, OUTSIDE);
	assert_int_equal(request_as(f, &m), 2);
	assert_int_equal(reported_hops(f), 1);
	play(f, "1 drops");
	hear_hops(f, 1);
	assert_int_equal(reported_hops(f), 0);
	fixture_free(f);
}

TEST(a_daemon_that_never_had_a_direct_neighbor_can_lose_the_backbone)
{
	struct fixture *f = daemon_of(ALL_RELAYED);

	hear_hops(f, 1);
	hear_hops(f, 0);
	lose_seeds(f);
	sell(f, STORE / 2 + 1);
	assert_queued(f, STORE / 2 + 1);
	fixture_free(f);
}

TEST(a_peer_without_a_journal_reports_no_outage)
{
	struct fixture *f = fixture_with_links(1);

	seed_fails(f, 0, true);
	assert_false(node_outlook(f->node).outage);
	fixture_free(f);
}

/* --- handover.c --- */

/* Returns the first seq that the last step announced to the link, or 0. */
static uint64_t first_told(struct fixture *f, uint8_t slot)
{
	const struct message *m;

	for (unsigned i = 0; (m = said_to(f, slot, MSG_HAVE, i)) != NULL; i++)
		if (m->have.ranges.n > 0)
			return m->have.ranges.v[0].first;
	return 0;
}

/* Neighbor 1 is the carrier of me1-18. Neighbor 2 has just linked. */
static struct fixture *with_carrier(enum kind kind)
{
	struct fixture *f = daemon_of(kind);

	lose_seeds(f);
	sell(f, 18);
	seed_fails(f, 0, false);
	link_to(f, OUTSIDE);
	assert_int_equal(first_told(f, OUTSIDE), 1);
	link_to(f, 2);
	assert_int_equal(first_told(f, 2), 0);
	return f;
}

/* Passes time, and returns the links that are told of a run's first message. */
static link_set told_within(struct fixture *f, int64_t ms)
{
	link_set told = 0;

	for (; ms > 0; ms -= 100) {
		for (uint8_t i = 0; i < LINK_SLOTS; i++)
			f->node->n.links[i].info.heard_ms = f->now;
		f->now += 100;
		step_kind(f, EV_TICK);
		for (uint8_t i = 0; i < LINK_SLOTS; i++)
			if (first_told(f, i) == 1)
				told |= link_bit(i);
	}
	return told;
}

TEST(a_backlog_is_announced_to_a_second_neighbor_only_when_that_stalls)
{
	for (enum kind kind = DIRECT; kind <= ALL_RELAYED; kind++) {
		struct fixture *f = with_carrier(kind);

		answer_look(f, 18);
		assert_queued(f, 0);
		for (int seq = 1; seq < 10; seq++) {
			play(f, "2 has me%d", seq);
			assert_int_equal(told_within(f, 9000), 0);
		}
		play(f, "publish; 2 has me19");
		assert_int_equal(told_within(f, 1000), link_bit(2));
		fixture_free(f);
	}
}

TEST(one_neighbor_at_a_time_replaces_a_lost_carrier)
{
	struct fixture *f = with_carrier(RELAYED);

	link_to(f, 3);
	play(f, "1 drops");
	assert_int_equal(told_within(f, 1000), link_bit(2));
	assert_int_equal(told_within(f, 9000), 0);
	assert_queued(f, 18);
	hear_view(f, 2, 18);
	assert_queued(f, 0);
	assert_int_equal(told_within(f, 1000), link_bit(3));
	fixture_free(f);
}

TEST(a_new_link_does_not_inherit_the_wait_of_its_slot)
{
	struct fixture *f = with_carrier(RELAYED);
	struct msg_peer_request m = { .id = number_id(3), LINK_OFFERS };

	play(f, "2 drops");
	assert_int_equal(request_as(f, &m), 2);
	assert_int_equal(first_told(f, 2), 1);
	fixture_free(f);
}

TEST(a_burst_of_later_messages_does_not_announce_the_backlog)
{
	struct fixture *f = with_carrier(RELAYED);

	play(f, "size 60000; publish; publish; publish; publish; publish");
	assert_true(wait_said(f, MSG_HAVE, 1000));
	assert_int_equal(first_told(f, 2), 19);
	fixture_free(f);
}

TEST(a_carrier_on_a_slow_line_gets_a_minute)
{
	struct fixture *f = with_carrier(RELAYED);

	assert_int_equal(told_within(f, 59000), 0);
	assert_int_equal(told_within(f, 12000), link_bit(2));
	fixture_free(f);
}

TEST(a_slow_carrier_gets_one_more_beside_it_if_the_uplink_is_idle)
{
	static const struct {
		int64_t least_ms, ping_ms; /* of the waiting links */
		bool late;                 /* the carrier's Look */
		link_set told;
	} rows[] = { { 100, 100, true, 1 << 2 },
		     { 100, 100, false, 0 },
		     { 100, 300, true, 0 },
		     { 300, 300, true, 0 } };

	EACH_ROW (i, rows) {
		struct fixture *f = with_carrier(RELAYED);
		struct link_state *l = f->node->n.links;
		link_set told = 0;

		link_to(f, 3);
		l[OUTSIDE].uplink.least_ms = 100;
		l[2].uplink.least_ms = l[3].uplink.least_ms = rows[i].least_ms;
		for (int tick = 0; tick < 300; tick++) {
			play(f, "2 has me1; 3 has me1");
			told |= told_within(f, 100);
			if (!rows[i].late)
				hear_view(f, OUTSIDE, (uint64_t)tick / 20);
			for (uint8_t k = 2; k <= 3; k++)
				if (f->now == l[k].ping_ms + rows[i].ping_ms)
					answer_ping(f, k);
		}
		assert_int_equal(told, rows[i].told);
		fixture_free(f);
	}
}

TEST(a_waiting_neighbor_is_kept_from_reporting_a_gap)
{
	struct fixture *f = with_carrier(RELAYED);
	struct range v = { *node_self(f->node), 3, 18 };

	hear(f, 2,
	     &(struct message){ .type = MSG_HAVE, .have.lacks = { &v, 1 } });
	assert_non_null(said_to(f, 2, MSG_HAVE, 0));
	assert_int_equal(said_to(f, 2, MSG_HAVE, 0)->have.awaits.v[0].first, 3);
	fixture_free(f);
}

TEST(a_large_backlog_of_another_machine_is_first_left_to_its_publisher)
{
	for (int large = 0; large < 2; large++) {
		struct fixture *f = daemon_of(RELAYED);

		lose_seeds(f);
		play(f, "size 1000; 0 sends a1-%d", large ? 20 : 2);
		f->node->n.links[INSIDE].info.id =
			f->node->g.store.first->run->id;
		link_to(f, OUTSIDE);
		assert_int_equal(first_told(f, OUTSIDE), !large);
		assert_int_equal(told_within(f, 10000),
				 large ? link_bit(OUTSIDE) : 0);
		fixture_free(f);
	}
}

TEST(the_backlog_of_a_machine_that_has_left_gets_one_carrier_at_once)
{
	struct fixture *f = daemon_of(RELAYED);

	lose_seeds(f);
	play(f, "size 1000; 0 sends a1-20");
	link_to(f, OUTSIDE);
	assert_int_equal(first_told(f, OUTSIDE), 1);
	link_to(f, 2);
	assert_int_equal(first_told(f, 2), 0);
	fixture_free(f);
}

TEST(a_waiting_publisher_causes_no_second_copy)
{
	struct fixture *f = daemon_of(RELAYED);

	play(f, "0 drops");
	lose_seeds(f);
	play(f, "size 3000; publish; publish");
	step_kind(f, EV_SYNC);
	request_as(f, &(struct msg_peer_request){ .id = number_id(OUTSIDE),
						  .listed = true,
						  LINK_OFFERS });
	assert_int_equal(sent_to(f), 0);
	assert_true(wait_said(f, MSG_LOOK, 1000));
	hear_view(f, 0, 2);
	assert_int_equal(node_outlook(f->node).taken, 2);
	fixture_free(f);
}

TEST(a_backlog_is_not_pushed_back_to_a_machine_that_may_withhold_it)
{
	struct fixture *f = fixture_with_links(0);
	struct run_ages a = { { 1, relayed_addr(7) }, 0, 1, { { 1, 5000 } } };

	request_as(f, &(struct msg_peer_request){ .id = { 1, relayed_addr(8) },
						  LINK_OFFERS });
	link_to(f, OUTSIDE);
	hear(f, OUTSIDE,
	     &(struct message){ .type = MSG_HAVE, .have.ages = { &a, 1 } });
	for (uint64_t seq = 1; seq <= 2; seq++) {
		struct batch *b = batch_of(&a.run, seq, seq, "sale");

		hear_slice(f, OUTSIDE, batch_all(b), 0, 0);
		assert_int_equal(sent_count(f, 0), seq == 2);
		batch_release(b);
	}
	fixture_free(f);
}
