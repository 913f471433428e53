/* A slow neighbor trails the others. Link 0 brings the stream, link 1 is slow,
 * and link 2 is healthy. */
#include "node_fixture.h"

#define SLOW 1
#define HEALTHY 2
#define BATCH 50 /* messages of about 1,300 bytes in the store */
#define STORE_BYTES (UINT64_C(8) << 20)
#define LEAD_BYTES (STORE_BYTES / 8 * 3)

static uint64_t newest, moved;

static const char *text(void)
{
	static char bytes[1001];

	memset(bytes, 'x', sizeof bytes - 1);
	return bytes;
}

static void hear_batch(struct fixture *f, uint8_t slot, unsigned run,
		       uint64_t first)
{
	struct identity from = other_run(run);
	struct batch *b = batch_of(&from, first, first + BATCH - 1, text());

	hear_slice(f, slot, batch_all(b), 0, 0);
	batch_release(b);
}

static void stream(struct fixture *f)
{
	hear_batch(f, 0, 1, newest + 1);
	newest += BATCH;
}

static void stream_to(struct fixture *f, uint64_t bytes)
{
	while (f->node->g.store.arrived_bytes < bytes)
		stream(f);
}

static void progress(struct fixture *f, int64_t ms, uint64_t bytes_per_ms)
{
	do {
		int64_t some_ms = MIN(ms, 100);

		f->now += some_ms;
		moved += (uint64_t)some_ms * bytes_per_ms;
		step(f,
		     &(struct event){ EV_SLOW, .link = SLOW, .sent = moved });
		ms -= some_ms;
	} while (ms > 0);
}

static struct fixture *fixture_feeding(struct addr slow)
{
	struct fixture *f = fixture_new(1);
	struct identity id = { .incarnation = 7000, .addr = slow };

	f->config.gossip.store_bytes = STORE_BYTES;
	f->config.gossip.keeps_all = true;
	fixture_relink(f, 1);
	assert_int_equal(request(f, &id), SLOW);
	assert_int_equal(link_up(f, 2), HEALTHY);
	hear_graft_all(f, SLOW);
	hear_graft_all(f, HEALTHY);
	newest = 0;
	moved = 1;
	stream(f);
	return f;
}

static struct fixture *fixture_trailing(struct addr slow)
{
	struct fixture *f = fixture_feeding(slow);

	progress(f, 0, 0);
	assert_int_equal(node_trailing(f->node), link_bit(SLOW));
	return f;
}

static bool holds(const struct fixture *f, bool forwards)
{
	return node_hold_ms(f->node, link_bit(SLOW), forwards) > f->now;
}

/* Drains the link once, and checks that it is sent the messages from *next on.
 * Returns their number. */
static uint64_t drain(struct fixture *f, uint64_t *next)
{
	const struct effect *e;

	link_event(f, SLOW, EV_DRAINED);
	for (size_t i = 0; (e = effect_at(f, EF_SEND, i)) != NULL; i++) {
		assert_int_equal(e->links, link_bit(SLOW));
		assert_int_equal(e->send.flags, 0);
		assert_int_equal(e->send.v.first, *next);
		*next = e->send.v.last + 1;
	}
	return sent_count(f, SLOW);
}

static void ask(struct fixture *f, uint64_t first, uint64_t last)
{
	struct identity from = other_run(1);

	hear_range(f, SLOW, MSG_GET_DATA, &from, first, last);
}

static void announce(struct fixture *f, uint8_t slot, uint64_t first,
		     uint64_t last)
{
	struct identity from = other_run(1);

	hear_range(f, slot, MSG_HAVE, &from, first, last);
}

/* --- sending from the store -------------------------------------------- */

TEST(a_trailing_link_gets_every_message_once_as_it_drains)
{
	struct fixture *f = fixture_trailing(number_addr(1));
	uint64_t next = newest + 1, count;

	for (int i = 0; i < 20; i++) {
		stream(f);
		assert_int_equal(sent_to(f), link_bit(HEALTHY));
	}
	while ((count = drain(f, &next)) > 0) {
		assert_compare(count, <, 300);
		assert_int_equal(effect_one(f, EF_WATCH)->link, SLOW);
	}
	assert_int_equal(next, newest + 1);
	assert_int_equal(node_trailing(f->node), link_bit(SLOW));
	progress(f, 1000, 0);
	assert_int_equal(effect_one(f, EF_WATCH)->link, SLOW);
	link_event(f, SLOW, EV_DRAINED);
	assert_int_equal(node_trailing(f->node), 0);
	stream(f);
	assert_int_equal(sent_to(f), link_bit(SLOW) | link_bit(HEALTHY));
	fixture_free(f);
}

TEST(deferred_messages_are_announced)
{
	struct fixture *f = fixture_trailing(number_addr(1));
	struct identity from = other_run(1);

	stream(f);
	assert_true(wait_said(f, MSG_HAVE, 1000));
	check_only(&said_to(f, SLOW, MSG_HAVE, 0)->have.ranges, &from,
		   BATCH + 1, 2 * BATCH);
	fixture_free(f);
}

TEST(a_quiet_run_does_not_wait_behind_a_loud_one)
{
	struct fixture *f = fixture_trailing(number_addr(1));
	struct identity quiet = other_run(2);
	bool sent = false;

	stream_to(f, LEAD_BYTES / 2);
	hear_batch(f, 0, 2, 1);
	for (int i = 0; i < 2; i++) {
		link_event(f, SLOW, EV_DRAINED);
		sent |= identity_equal(
			&effect_at(f, EF_SEND, 0)->send.v.batch->run, &quiet);
	}
	assert_true(sent);
	fixture_free(f);
}

static void hear_alarm(struct fixture *f, const char *topic)
{
	struct message m = { .type = MSG_MESSAGE,
			     .message = { .origin = other_run(1),
					  .seq = ++newest,
					  .topic = { topic, strlen(topic) } } };
	struct batch *b = NULL;

	assert_int_equal(codec_encode(&m, &b), ERR_OK);
	hear_slice(f, 0, batch_all(b), 0, 0);
	batch_release(b);
}

TEST(a_small_message_on_another_topic_passes_the_burst)
{
	struct fixture *f = fixture_trailing(number_addr(1));
	uint64_t next = newest + 1;

	stream_to(f, LEAD_BYTES / 2);
	hear_alarm(f, "");
	assert_int_equal(sent_count(f, SLOW), 0);
	hear_alarm(f, "alarm");
	assert_int_equal(sent_count(f, SLOW), 1);
	assert_int_equal(effect_at(f, EF_SEND, 0)->send.flags, FRAME_RECOVERY);
	while (drain(f, &next) > 0)
		;
	assert_int_equal(next, newest);
	fixture_free(f);
}

TEST(passing_leaves_the_neighbor_a_limited_number_of_holes)
{
	struct fixture *f = fixture_trailing(number_addr(1));
	uint64_t passed = 0;

	for (int i = 0; i < RANGES_SPANS_MAX; i++) {
		hear_alarm(f, "");
		hear_alarm(f, "alarm");
		passed += sent_count(f, SLOW);
		f->node->g.links[SLOW].trail.passed = 0; /* it has drained */
	}
	assert_int_equal(passed, RANGES_SPANS_MAX / 4);
	fixture_free(f);
}

TEST(a_burst_of_small_messages_does_not_pass)
{
	struct fixture *f = fixture_trailing(number_addr(1));

	stream_to(f, LEAD_BYTES / 2);
	for (int i = 0; i < 2000; i++)
		hear_alarm(f, "alarm");
	assert_int_equal(sent_count(f, SLOW), 0);
	link_event(f, SLOW, EV_DRAINED);
	hear_alarm(f, "alarm");
	assert_int_equal(sent_count(f, SLOW), 1);
	fixture_free(f);
}

TEST(an_urgent_message_passes_only_a_burst_that_is_not)
{
	for (int urgent_burst = 0; urgent_burst < 2; urgent_burst++) {
		struct fixture *f = fixture_trailing(number_addr(1));
		struct identity from = other_run(1);

		for (int i = 0; i < 2; i++) {
			struct letter l = letter_new(&from, ++newest, "text");

			l.batch->awaited = urgent_burst || i == 1;
			hear_letter(f, 0, &l);
			letter_free(&l);
		}
		assert_int_equal(sent_count(f, SLOW), !urgent_burst);
		fixture_free(f);
	}
}

TEST(messages_with_a_ttl_get_hardly_any_lead)
{
	struct fixture *f = fixture_trailing(relayed_addr(1));
	struct identity from = other_run(1);
	struct batch *b = batch_of(&from, newest + 1, newest + BATCH, text());
	uint64_t next = newest + 1;

	b->expires = true;
	hear_slice(f, 0, batch_all(b), 0, 0);
	batch_release(b);
	newest += BATCH;
	progress(f, 3000, 1000);
	stream_to(f, LEAD_BYTES / 2);
	assert_true(holds(f, false));
	assert_true(holds(f, true));
	drain(f, &next);
	assert_false(holds(f, false));
	assert_false(holds(f, true));
	fixture_free(f);
}

TEST(only_a_daemon_lets_a_link_trail)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	f->node->g.short_lived = true;
	progress(f, 0, 0);
	stream_to(f, LEAD_BYTES);
	ask(f, 1, 10);
	assert_int_equal(node_trailing(f->node), 0);
	fixture_free(f);
}

TEST(a_request_for_what_is_on_its_way_is_not_answered)
{
	struct fixture *f = fixture_trailing(number_addr(1));
	uint64_t next = newest + 1;

	stream_to(f, LEAD_BYTES / 2);
	drain(f, &next);
	ask(f, BATCH + 1, next + 10);
	assert_int_equal(sent_to(f), 0);
	assert_compare(drain(f, &next), >, 0);
	fixture_free(f);
}

TEST(a_request_for_evicted_messages_is_denied)
{
	struct fixture *f = fixture_trailing(number_addr(1));

	stream_to(f, 2 * STORE_BYTES);
	ask(f, BATCH + 1, 2 * BATCH);
	assert_non_null(said_to(f, SLOW, MSG_NOT_FOUND, 0));
	fixture_free(f);
}

TEST(what_the_neighbor_has_or_has_pruned_is_not_sent)
{
	struct fixture *f = fixture_trailing(number_addr(1));
	struct identity from = other_run(1);
	uint64_t next = 301;

	stream_to(f, LEAD_BYTES / 2);
	announce(f, SLOW, 1, 300);
	assert_compare(drain(f, &next), >, 0);
	hear_run(f, SLOW, MSG_PRUNE, &from);
	assert_int_equal(drain(f, &next), 0);
	fixture_free(f);
}

TEST(own_messages_are_acknowledged_only_once_they_are_sent)
{
	struct fixture *f = fixture_trailing(number_addr(1));
	const struct span *has = &f->node->g.links[SLOW].has;

	for (int i = 0; i < 2; i++)
		batch_release(publish(f, "text").batch);
	assert_int_equal(has->last, 0);
	link_event(f, SLOW, EV_DRAINED);
	assert_int_equal(has->last, 2);
	fixture_free(f);
}

TEST(a_congested_or_lost_link_does_not_trail)
{
	struct fixture *f = fixture_trailing(number_addr(1));

	stream(f);
	link_event(f, SLOW, EV_FULL);
	progress(f, 1, 1);
	assert_int_equal(node_trailing(f->node), 0);
	link_event(f, SLOW, EV_DRAINED);
	progress(f, 1, 1);
	assert_int_equal(node_trailing(f->node), link_bit(SLOW));
	link_down(f, SLOW, DOWN_RESET);
	assert_int_equal(node_trailing(f->node), 0);
	fixture_free(f);
}

/* --- holding the stream ------------------------------------------------ */

TEST(a_third_of_the_store_waits_for_nobody)
{
	struct fixture *f = fixture_trailing(number_addr(1));
	uint64_t next = newest + 1;

	stream_to(f, STORE_BYTES / 3);
	assert_false(holds(f, false));
	assert_false(holds(f, true));
	stream_to(f, LEAD_BYTES + 200000);
	assert_true(holds(f, false));
	assert_true(holds(f, true));
	assert_compare(node_hold_ms(f->node, link_bit(HEALTHY), true), <=,
		       f->now);
	drain(f, &next);
	assert_false(holds(f, false));
	assert_false(holds(f, true));
	fixture_free(f);
}

TEST(the_number_of_messages_limits_the_lead_too)
{
	struct fixture *f = fixture_trailing(number_addr(1));

	f->node->g.store.bytes_max *= 8;
	f->node->g.store.count_max = 16384;
	while (newest < 6000)
		stream(f);
	assert_false(holds(f, false));
	while (newest < 6400)
		stream(f);
	assert_true(holds(f, false));
	fixture_free(f);
}

TEST(no_link_trails_in_a_small_store)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	f->node->g.store.count_max = 16383;
	progress(f, 0, 0);
	f->node->g.store.count_max = 16384;
	f->node->g.store.bytes_max = STORE_BYTES / 2 - 1;
	progress(f, 0, 0);
	assert_int_equal(node_trailing(f->node), 0);
	fixture_free(f);
}

TEST(only_a_neighbor_that_keeps_up_its_rate_is_waited_for)
{
	static const struct {
		bool relayed;
		uint64_t bytes_per_ms;
		bool publisher, forwarder;
	} cases[] = {
		{ false, 0, false, false },  { false, 32, false, false },
		{ false, 250, true, true },  { true, 32, false, false },
		{ true, 2000, true, false }, { true, 6000, true, true },
	};

	EACH_ROW (i, cases) {
		struct fixture *f = fixture_trailing(
			cases[i].relayed ? relayed_addr(1) : number_addr(1));

		stream_to(f, LEAD_BYTES + 200000);
		progress(f, 3000, cases[i].bytes_per_ms);
		stream(f);
		assert_int_equal(holds(f, false), cases[i].publisher);
		assert_int_equal(holds(f, true), cases[i].forwarder);
		fixture_free(f);
	}
}

TEST(a_fast_neighbor_that_freezes_is_waited_for_three_seconds_at_most)
{
	struct fixture *f = fixture_trailing(number_addr(1));

	stream(f);
	progress(f, 1000, 100000);
	stream_to(f, 2 * LEAD_BYTES);
	progress(f, 2900, 0);
	assert_true(holds(f, false));
	progress(f, 100, 0);
	stream(f);
	assert_false(holds(f, false));
	fixture_free(f);
}

TEST(a_pause_of_this_peer_does_not_count_against_the_neighbor)
{
	struct fixture *f = fixture_trailing(number_addr(1));

	stream_to(f, LEAD_BYTES + 200000);
	f->now += 5000;
	progress(f, 0, 0);
	stream(f);
	assert_true(holds(f, false));
	fixture_free(f);
}

TEST(announcing_more_than_was_held_back_is_no_progress)
{
	struct fixture *f = fixture_trailing(number_addr(1));
	uint64_t next = 1;

	stream(f);
	announce(f, SLOW, 1, 1000000);
	for (; f->node->g.store.arrived_bytes < LEAD_BYTES * 2; next += BATCH)
		hear_batch(f, 0, 2, next);
	assert_true(holds(f, false));
	f->now += 2000;
	hear_batch(f, 0, 2, next);
	assert_false(holds(f, false));
	fixture_free(f);
}

TEST(a_lone_message_waits_only_as_long_as_it_takes_at_the_minimum_rate)
{
	struct fixture *f = fixture_trailing(number_addr(1));

	stream_to(f, 2 * LEAD_BYTES);
	progress(f, 5000, 1000);
	batch_release(publish(f, "text").batch);
	f->now += 3;
	assert_false(holds(f, false));
	fixture_free(f);
}

TEST(a_neighbor_that_fetches_from_far_back_is_waited_for)
{
	struct fixture *f = fixture_feeding(number_addr(1));
	uint64_t next = 0;

	stream_to(f, LEAD_BYTES + 200000);
	ask(f, newest - 10, newest);
	assert_int_equal(node_trailing(f->node), 0);
	ask(f, 1, 10);
	assert_int_equal(sent_count(f, SLOW), 10);
	stream(f);
	assert_int_equal(sent_to(f), link_bit(HEALTHY));
	assert_int_equal(drain(f, &next), 0);
	assert_true(holds(f, false));
	progress(f, 2000, 0); /* it fetches elsewhere */
	announce(f, SLOW, 1, 500);
	stream_to(f, LEAD_BYTES + 900000);
	assert_true(holds(f, false));
	ask(f, 1500, 1510); /* it still awaits those before */
	assert_true(holds(f, false));
	announce(f, SLOW, 1, 1510);
	assert_false(holds(f, false));
	announce(f, SLOW, 1, newest - 10);
	link_event(f, SLOW, EV_DRAINED);
	assert_int_equal(node_trailing(f->node), 0);
	fixture_free(f);
}

TEST(requests_show_the_position_of_a_neighbor_that_has_announced_none)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	stream_to(f, LEAD_BYTES + 200000);
	ask(f, 1, 10);
	stream(f);
	assert_true(holds(f, false));
	ask(f, 1500, 1510);
	assert_false(holds(f, false));
	fixture_free(f);
}

TEST(requests_show_the_position_once_the_announced_one_is_evicted)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	stream_to(f, LEAD_BYTES);
	ask(f, 1, 10);
	announce(f, SLOW, 1, 10);
	stream_to(f, STORE_BYTES + LEAD_BYTES);
	assert_true(holds(f, false));
	ask(f, newest - 10, newest);
	assert_false(holds(f, false));
	fixture_free(f);
}

TEST(a_neighbor_with_several_sources_is_waited_for_while_it_fills_a_hole)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	stream_to(f, 2 * LEAD_BYTES);
	ask(f, 1, 10);
	progress(f, 0, 0);
	announce(f, SLOW, 1, 2000); /* other links have brought these */
	progress(f, 5000, 300);
	stream(f);
	assert_true(holds(f, false));
	progress(f, 3100, 0);
	stream(f);
	assert_false(holds(f, false));
	fixture_free(f);
}

TEST(bytes_that_are_sent_and_then_announced_count_once)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	stream_to(f, 2 * LEAD_BYTES);
	ask(f, 1, 10);
	progress(f, 0, 0);
	progress(f, 2000, 200);
	announce(f, SLOW, 1, 300);
	stream(f);
	assert_true(holds(f, false));
	progress(f, 1500, 0);
	stream(f);
	assert_false(holds(f, false));
	fixture_free(f);
}

TEST(other_traffic_does_not_keep_the_lag_of_an_idle_run_alive)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	stream_to(f, LEAD_BYTES);
	ask(f, 1, 10);
	progress(f, 9000, 1000);
	ask(f, 11, 20);
	progress(f, 9000, 1000);
	assert_int_equal(f->node->g.links[SLOW].trail.n, 1);
	progress(f, 1000, 1000);
	assert_int_equal(f->node->g.links[SLOW].trail.n, 0);
	fixture_free(f);
}

TEST(a_slow_neighbor_with_another_parent_is_waited_for)
{
	struct fixture *f = fixture_feeding(number_addr(1));
	struct identity from = other_run(1);

	stream_to(f, LEAD_BYTES / 2);
	announce(f, SLOW, 1, 10);
	assert_int_equal(node_trailing(f->node), 0); /* they are on its link */
	hear_run(f, SLOW, MSG_PRUNE, &from);
	announce(f, SLOW, 11, 20);
	stream_to(f, LEAD_BYTES + 200000);
	assert_true(holds(f, false));
	announce(f, SLOW, 21, 500);
	assert_false(holds(f, false));
	fixture_free(f);
}

TEST(a_neighbor_that_fetches_old_history_does_not_trail)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	stream_to(f, LEAD_BYTES + 200000);
	f->now += 11000;
	ask(f, 1, 10);
	assert_int_equal(node_trailing(f->node), 0);
	fixture_free(f);
}

TEST(a_forwarder_that_lacks_half_a_store_waits_for_nobody)
{
	struct fixture *f = fixture_trailing(number_addr(1));

	stream_to(f, LEAD_BYTES + 200000);
	announce(f, HEALTHY, newest + 2500, newest + 2500);
	stream(f);
	assert_true(holds(f, true));
	announce(f, HEALTHY, newest + 4000, newest + 4000);
	stream(f);
	assert_false(holds(f, true));
	fixture_free(f);
}

/* --- when the link ends ------------------------------------------------ */

static bool pauses(const struct fixture *f, bool forwards)
{
	return node_pause_ms(f->node, forwards) > f->now;
}

TEST(a_departed_neighbor_is_waited_for_like_a_frozen_one)
{
	static const struct {
		bool relayed;
		uint64_t bytes_per_ms;
		bool publisher, forwarder;
	} cases[] = {
		{ false, 32, false, false },
		{ false, 3000, true, true },
		{ true, 3000, true, false },
	};

	EACH_ROW (i, cases) {
		struct fixture *f = fixture_trailing(
			cases[i].relayed ? relayed_addr(1) : number_addr(1));

		stream_to(f, LEAD_BYTES + 200000);
		progress(f, 5000, cases[i].bytes_per_ms);
		link_down(f, SLOW, DOWN_RESET);
		f->now += 2900;
		stream(f);
		assert_int_equal(pauses(f, false), cases[i].publisher);
		assert_int_equal(pauses(f, true), cases[i].forwarder);
		f->now += 100;
		stream(f);
		assert_false(pauses(f, false));
		assert_false(pauses(f, true));
		fixture_free(f);
	}
}

TEST(a_departed_neighbor_that_lacked_nothing_has_the_lead_and_a_second)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	stream_to(f, STORE_BYTES);
	link_down(f, HEALTHY, DOWN_RESET);
	f->now += 900;
	stream_to(f, STORE_BYTES + STORE_BYTES / 3);
	assert_false(pauses(f, false));
	stream_to(f, STORE_BYTES + LEAD_BYTES + 200000);
	assert_true(pauses(f, false));
	assert_true(pauses(f, true));
	assert_compare(node_pause_ms(f->node, true), <,
		       node_pause_ms(f->node, false));
	f->now += 100;
	stream(f);
	assert_false(pauses(f, false));
	fixture_free(f);
}

TEST(each_departed_neighbor_keeps_its_own_position)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	stream_to(f, STORE_BYTES);
	progress(f, 0, 0);
	stream_to(f, STORE_BYTES + STORE_BYTES / 4);
	link_down(f, SLOW, DOWN_RESET);
	link_down(f, HEALTHY, DOWN_RESET);
	stream(f);
	assert_false(pauses(f, false));
	stream_to(f, STORE_BYTES + LEAD_BYTES + 200000);
	assert_true(pauses(f, false));
	fixture_free(f);
}

TEST(old_history_makes_no_link_trail_unless_a_slow_neighbor_is_awaited)
{
	struct fixture *f = fixture_trailing(number_addr(1));
	struct identity back = { .incarnation = 7000, .addr = relayed_addr(1) };

	stream_to(f, LEAD_BYTES + 200000);
	link_down(f, SLOW, DOWN_RESET);
	f->now += 11000;
	assert_int_equal(request(f, &back), SLOW);
	ask(f, 1, 10);
	assert_int_equal(node_trailing(f->node), 0);
	link_down(f, HEALTHY, DOWN_RESET);
	ask(f, 11, 20);
	assert_int_equal(node_trailing(f->node), 0);
	fixture_free(f);
}

TEST(a_congested_neighbor_or_one_without_a_store_is_not_awaited)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	link_event(f, SLOW, EV_FULL);
	link_down(f, SLOW, DOWN_RESET);
	f->node->n.links[HEALTHY].transient = true;
	link_down(f, HEALTHY, DOWN_RESET);
	stream_to(f, STORE_BYTES);
	assert_false(pauses(f, false));
	fixture_free(f);
}

TEST(a_neighbor_that_returns_to_an_old_backlog_trails_again)
{
	struct fixture *f = fixture_trailing(number_addr(1));
	struct identity back = { .incarnation = 7000, .addr = relayed_addr(1) };

	stream_to(f, LEAD_BYTES + 200000);
	progress(f, 11000, 1000);
	link_down(f, SLOW, DOWN_RESET);
	assert_int_equal(request(f, &back), SLOW);
	ask(f, BATCH + 1, 2 * BATCH);
	stream(f);
	assert_true(holds(f, false));
	fixture_free(f);
}

/* --- when this peer is behind ------------------------------------------ */

TEST(a_peer_that_trails_gives_its_parent_more_time)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	announce(f, 0, newest + 1, newest + 1000);
	stream(f);
	assert_false(wait_said(f, MSG_GET_DATA, 900));
	assert_true(wait_said(f, MSG_GET_DATA, 200));
	fixture_free(f);
}

TEST(a_peer_that_trails_stops_feeding_the_others_once)
{
	struct fixture *f = fixture_feeding(number_addr(1));
	struct identity from = other_run(1);

	announce(f, 0, newest + 1, newest + 1000);
	stream(f);
	assert_int_equal(sent_to(f), 0);
	hear_run(f, HEALTHY, MSG_GRAFT, &from);
	stream(f);
	assert_int_equal(sent_to(f), link_bit(HEALTHY));
	fixture_free(f);
}

TEST(a_peer_that_trails_reports_its_progress_to_its_parent)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	announce(f, 0, newest + 1, newest + 1000);
	stream(f);
	assert_true(wait_said(f, MSG_HAVE, 300));
	assert_int_equal(said_to(f, 0, MSG_HAVE, 0)->have.ranges.v[0].last,
			 newest);
	fixture_free(f);
}

TEST(a_peer_that_is_sent_nothing_reports_its_position_when_far_behind)
{
	struct fixture *f = fixture_feeding(number_addr(1));
	struct identity from = other_run(1);

	announce(f, HEALTHY, newest + 1, newest + 300);
	assert_null(said_to(f, HEALTHY, MSG_HAVE, 0));
	announce(f, HEALTHY, newest + 301, newest + 1000);
	check_only(&said_to(f, HEALTHY, MSG_HAVE, 0)->have.ranges, &from, 1,
		   newest);
	announce(f, SLOW, 1, newest); /* or two such peers would never stop */
	assert_null(said_to(f, SLOW, MSG_HAVE, 0));
	fixture_free(f);
}

/* Two such neighbors would answer each other forever. */
TEST(a_peer_that_has_caught_up_past_its_parent_reports_no_position)
{
	struct fixture *f = fixture_feeding(number_addr(1));
	uint64_t last = newest + 1000;

	announce(f, 0, newest + 1, last);
	stream(f);
	for (; newest < last; newest += BATCH)
		hear_batch(f, HEALTHY, 1, newest + 1);
	announce(f, SLOW, 1, last);
	assert_null(said_to(f, SLOW, MSG_HAVE, 0));
	fixture_free(f);
}

TEST(a_hole_is_requested_at_once_when_the_stream_is_far_ahead)
{
	struct fixture *f = fixture_feeding(number_addr(1));
	struct identity from = other_run(1);

	newest += BATCH;
	stream(f);
	announce(f, HEALTHY, 1, newest);
	assert_null(said_to(f, HEALTHY, MSG_GET_DATA, 0));
	stream_to(f, STORE_BYTES / 8);
	announce(f, HEALTHY, 1, newest);
	check_only(&said_to(f, HEALTHY, MSG_GET_DATA, 0)->get_data.ranges,
		   &from, BATCH + 1, 2 * BATCH);
	announce(f, SLOW, 1, newest); /* that request has its time */
	assert_null(said_to(f, SLOW, MSG_GET_DATA, 0));
	fixture_free(f);
}

TEST(a_pruned_link_does_not_replace_the_parent)
{
	struct fixture *f = fixture_feeding(number_addr(1));

	hear_batch(f, HEALTHY, 1, newest + 1); /* it is ahead once */
	newest += BATCH;
	for (int i = 0; i < 20; i++) {
		f->now += 20;
		stream(f);
	}
	hear_batch(f, HEALTHY, 1, newest + 1 - BATCH);
	assert_non_null(said_to(f, HEALTHY, MSG_PRUNE, 0));
	hear_batch(f, HEALTHY, 1, newest + 1); /* this was on its way */
	stream(f);
	assert_null(said_to(f, 0, MSG_PRUNE, 0));
	fixture_free(f);
}

TEST(a_peer_far_behind_waits_for_one_retransmission)
{
	struct fixture *f = fixture_feeding(number_addr(1));
	struct step s = fixture_step(f);

	announce(f, HEALTHY, newest + 1, newest + 1000);
	assert_false(wait_said(f, MSG_GET_DATA, pull_ask_after(s.n) + 200));
	assert_true(wait_said(f, MSG_GET_DATA, 100));
	fixture_free(f);
}

TEST(a_peer_that_fetches_a_backlog_asks_for_new_announcements_at_once)
{
	struct fixture *f = fixture_feeding(number_addr(1));
	struct identity from = other_run(1);
	struct batch *b = batch_of(&from, newest + 1, newest + BATCH, text());

	announce(f, 0, newest + 1, newest + 250);
	assert_true(wait_said(f, MSG_GET_DATA, 1000));
	announce(f, 0, newest + 1000, newest + 1000);
	hear_slice(f, 0, batch_all(b), FRAME_RECOVERY, 0);
	batch_release(b);
	announce(f, 0, newest + 251, newest + 500);
	assert_non_null(said_to(f, 0, MSG_GET_DATA, 0));
	fixture_free(f);
}

/* Returns whether a parent that keeps feeding is passed over. */
static bool passes_over_parent(uint8_t announcer, uint64_t ahead)
{
	struct fixture *f = fixture_feeding(number_addr(1));
	bool asks;

	announce(f, announcer, newest + 1, newest + ahead);
	asks = said_to(f, announcer, MSG_GET_DATA, 0) != NULL;
	for (int i = 0; i < 10 && !asks; i++) {
		stream(f);
		asks = wait_said(f, MSG_GET_DATA, 50);
	}
	fixture_free(f);
	return asks;
}

TEST(a_slow_parent_is_left_before_the_store_overtakes_this_peer)
{
	assert_false(passes_over_parent(HEALTHY, 2500));
	assert_true(passes_over_parent(HEALTHY, 5000));
	assert_false(passes_over_parent(0, 5000));
}

TEST(a_store_may_shrink_while_a_link_trails)
{
	for (uint64_t most = 1; most < 4 * BATCH; most++) {
		struct fixture *f = fixture_feeding(number_addr(1));

		hear_batch(f, 0, 2, 1);
		hear_batch(f, 0, 3, 1);
		progress(f, 0, 0);
		f->node->g.store.count_max = most;
		stream(f);
		hear_batch(f, 0, 2, BATCH + 1);
		fixture_free(f);
	}
}
