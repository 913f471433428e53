/* A full member's links to edges (R35): places, frames, pings and messages. */
#include "node_fixture.h"
#include "sockets.h"

#define EDGE LINK_SLOTS /* the slot of the first edge */
#define BATCH 50        /* messages of about 1,300 bytes in the store */
#define STORE_BYTES (UINT64_C(8) << 20)

static uint64_t newest; /* of the stream's run */

static void make_server(struct fixture *f, unsigned neighbors)
{
	f->values = true;
	f->config.gossip.store_bytes = STORE_BYTES;
	fixture_relink(f, neighbors);
	node_values(f->node)->complete = true;
	newest = 0;
}

static void open_server(struct fixture *f)
{
	config_init(&f->config);
	f->config.seed_count = 1;
	f->number = SELF;
	effects_init(&f->fx);
	make_server(f, 1);
}

static void close_server(struct fixture *f)
{
	node_free(f->node);
	effects_free(&f->fx);
}

FIXTURE(open_server, close_server);

static struct edge_bond bond_of(unsigned number)
{
	struct addr a = edge_addr(number);

	return (struct edge_bond){ EDGE_OTHER, edge_id_of_address(&a) };
}

static struct msg_peer_request request_of(unsigned number)
{
	return (struct msg_peer_request){ .id = { 7000, edge_addr(number) },
					  .values = true,
					  .sums = true,
					  LINK_OFFERS };
}

static uint8_t ask(struct fixture *f, struct msg_peer_request m,
		   struct edge_bond bond)
{
	step(f, &(struct event){ EV_REQUEST, .request = { .conn = ++f->conns,
							  .request = &m,
							  .bond = bond } });
	return effect_one(f, EF_VERDICT)->link;
}

static uint8_t edge_up(struct fixture *f, unsigned number)
{
	return ask(f, request_of(number), bond_of(number));
}

static bool says_no_place(const struct fixture *f)
{
	return effect_one(f, EF_VERDICT)->say.peer_reply.no_place;
}

/* --- places --- */

FIXTURE_TEST(an_edge_beyond_the_places_is_told_so_until_one_is_free)
{
	struct addr all[EDGE_SLOTS], last = edge_addr(EDGE_SLOTS - 1);

	assert_int_equal(f->node->n.slots, LINK_SLOTS);
	for (unsigned i = 0; i < EDGE_SLOTS; i++)
		assert_int_equal(edge_up(f, i), EDGE + i);
	assert_int_equal(edge_up(f, 1000), LINK_NONE);
	assert_true(says_no_place(f));
	assert_int_equal(stats(f).edges, 234);
	assert_int_equal(node_edges(f->node, all), 234);
	assert_true(addr_equal(&all[233], &last));
	assert_int_equal(node_neighbor_count(f->node), 1);
	assert_int_equal(link_up(f, 1), 1);

	assert_int_equal(ask(f, request_of(1000), (struct edge_bond){}),
			 LINK_NONE);
	assert_false(says_no_place(f));
	link_down(f, EDGE + 100, DOWN_RESET);
	assert_int_equal(edge_up(f, 1000), EDGE + 100);
	step_kind(f, EV_STOP);
	assert_int_equal(effect_count(f, EF_UNLINK), EDGE_SLOTS + 2);
	assert_int_equal(stats(f).edges, 0);
}

FIXTURE_TEST(a_new_link_of_an_edge_replaces_its_old_one)
{
	for (unsigned i = 0; i < EDGE_SLOTS; i++)
		edge_up(f, i);
	assert_int_equal(edge_up(f, 7), EDGE + 7);
	assert_int_equal(effect_one(f, EF_UNLINK)->link, EDGE + 7);
}

FIXTURE_TEST(only_a_daemon_with_its_own_address_gets_a_place)
{
	struct msg_peer_request program = request_of(1), full = request_of(1);

	program.values = false;
	full.id = number_id(5);
	assert_int_equal(ask(f, program, bond_of(1)), LINK_NONE);
	assert_int_equal(ask(f, full, bond_of(1)), LINK_NONE);
	assert_int_equal(ask(f, request_of(2), bond_of(1)), LINK_NONE);
	assert_false(says_no_place(f));
	assert_int_equal(edge_up(f, 1), EDGE);
	/* A full member cannot take that edge's place. */
	assert_int_equal(ask(f, request_of(1), (struct edge_bond){}),
			 LINK_NONE);
}

FIXTURE_TEST(a_peer_without_values_or_memory_takes_no_edge)
{
	for (long n = 0; n < 2; n++) {
		struct msg_peer_request m = request_of(1);
		struct event ev = { EV_REQUEST,
				    .request = { .request = &m,
						 .bond = bond_of(1) } };

		make_server(f, 0);
		scarce_after(n, false);
		node_step(f->node, f->now, &ev, &f->fx);
		assert_int_equal(scarce_end(), 1);
		assert_int_equal(verdict(f), PEER_BUSY);
	}
	f->values = false;
	fixture_relink(f, 0);
	assert_int_equal(edge_up(f, 1), LINK_NONE);
	assert_int_equal(f->node->n.slots, LINK_SLOTS);
}

FIXTURE_TEST(an_edge_is_never_dialed_or_recommended)
{
	struct known_peer known[KNOWN_MAX];
	struct addr edge = edge_addr(1);
	struct identity id = { 7000, edge };

	make_server(f, 0);
	edge_up(f, 1);
	assert_int_equal(node_known(f->node, known), 0);
	hear(f, link_up(f, 0),
	     &(struct message){ MSG_GET_PEER_LIST, .get_peer_list.want = 9 });
	assert_int_equal(said(f, MSG_PEER_LIST)->say.peer_list.peers.n, 0);
	link_down(f, EDGE, DOWN_RENEW);
	assert_int_equal(effect_count(f, EF_DIAL), 0);
	step(f, &(struct event){ EV_DIAL, .dial = edge });
	dial_accepted(f, effect_one(f, EF_DIAL)->dial.id, &id);
	assert_int_equal(effect_count(f, EF_REFUSE), 1);

	fixture_renew(f, 1);
	join(f, &edge, 1);
	assert_int_equal(effect_count(f, EF_DIAL), 0);
}

/* After a neighbor's loss, a peer repairs at once, and waits for its store. */
FIXTURE_TEST(the_loss_of_an_edge_is_only_reported)
{
	f->node->m.overlay.repair_ms = f->now + 20000;
	f->node->m.overlay.candidate_count = 1;
	for (unsigned i = 0; i < 3; i++)
		edge_up(f, i);
	f->now += 4000;
	hear_bye(f, EDGE);
	link_down(f, EDGE + 1, DOWN_LOCAL);
	link_down(f, EDGE + 2, DOWN_RESET);
	assert_int_equal(f->node->m.overlay.repair_ms, START_MS + 20000);
	assert_int_equal(f->node->m.overlay.candidate_count, 1);
	assert_int_equal(f->node->g.settling.return_ms, 0);
	assert_true(tick_until(f, EF_DEATH, 2000));
	assert_true(
		addr_is_edge(&effect_one(f, EF_DEATH)->death.death.id.addr));
}

/* --- frames --- */

static void answer_ping(struct fixture *f, uint8_t slot)
{
	uint64_t nonce = f->node->n.links[slot].ping_nonce;

	hear(f, slot,
	     &(struct message){ MSG_LIVELINESS_REPLY,
				.liveliness_reply.nonce = nonce });
}

FIXTURE_TEST(an_edge_acknowledges_nothing)
{
	struct letter l;

	make_server(f, 0);
	edge_up(f, 1);
	l = publish(f, "tea");
	assert_int_equal(sent_count(f, EDGE), 1);
	step_kind(f, EV_SYNC);
	assert_null(said(f, MSG_LIVELINESS));
	assert_true(wait_said(f, MSG_LIVELINESS, 6000));
	answer_ping(f, EDGE);
	hear_range(f, EDGE, MSG_HAVE, node_self(f->node), 1, 1);
	assert_int_equal(f->node->g.taken, 0);
	/* A sole server stays single, also beside a new edge. */
	step(f, &(struct event){ EV_SINGLE, .single = true });
	assert_int_equal(effect_count(f, EF_SYNCED), 1);
	edge_up(f, 2);
	assert_true(f->node->g.single);
	letter_free(&l);
}

FIXTURE_TEST(the_answer_of_an_edge_ends_no_audit)
{
	struct identity run = other_run(1);
	int64_t due_ms;

	edge_up(f, 1);
	assert_true(hear_new(f, 0, &run, 1) && hear_new(f, 0, &run, 3));
	due_ms = ++f->node->g.audit.due_ms; /* unlike that of a new audit */
	f->node->n.links[EDGE].pinging = true;
	answer_ping(f, EDGE);
	assert_false(f->node->n.links[EDGE].pinging);
	assert_int_equal(f->node->g.audit.due_ms, due_ms);
}

FIXTURE_TEST(the_claims_of_an_edge_have_no_effect)
{
	static const enum message_type refused[] = {
		MSG_GRAFT,     MSG_PRUNE, MSG_NOT_FOUND,    MSG_VIEW,
		MSG_PEER_LIST, MSG_OFFER, MSG_GET_PEER_LIST
	};
	struct identity run = other_run(1);

	edge_up(f, 1);
	assert_false(hear_new(f, EDGE, &run, 1));
	assert_int_equal(stats(f).rejected, 1);
	hear_range(f, EDGE, MSG_HAVE, &run, 1, 5);
	assert_null(wants_next(&f->node->g.wants));
	EACH_ROW (i, refused) {
		hear(f, EDGE, &(struct message){ .type = refused[i] });
		assert_int_equal(f->fx.n, 0);
		assert_int_equal(stats(f).rejected, 2 + i);
	}
	link_event(f, EDGE, EV_TRICKLE);
	assert_int_equal(f->node->n.trickle_until_ms, 0);
	link_event(f, EDGE, EV_SLOW);
	assert_false(f->node->g.links[EDGE].trail.active);
	hear_bye(f, EDGE);
	assert_false(hear_new(f, EDGE, &run, 1));
	hear(f, EDGE, &(struct message){ .type = MSG_LIVELINESS });
	assert_int_equal(f->fx.n, 0);
}

FIXTURE_TEST(an_edge_may_fetch_and_be_told_of_the_store_again)
{
	struct identity run = other_run(1);

	hear_new(f, 0, &run, 1);
	edge_up(f, 1);
	assert_non_null(said_to(f, EDGE, MSG_HAVE, 1));
	/* This server has not yet heard from its neighbor what is gone. */
	assert_false(said_to(f, EDGE, MSG_HAVE, 1)->have.says_gone);
	f->node->g.outage.progress_ms = 0;
	hear_range(f, EDGE, MSG_GET_DATA, &run, 1, 2);
	assert_int_equal(sent_count(f, EDGE), 1);
	check_only(&said_to(f, EDGE, MSG_NOT_FOUND, 0)->not_found.ranges, &run,
		   2, 2);
	assert_int_equal(f->node->g.outage.progress_ms, 0);
	hear_ranges(f, EDGE, MSG_GET_DATA, nullptr, 0);
	assert_int_equal(f->fx.n, 0);
	while (said_to(f, EDGE, MSG_HAVE, 0) == nullptr) {
		assert_true(f->now < START_MS + 16000);
		link_event(f, EDGE, EV_HEARD);
		f->now += 1000;
		step_kind(f, EV_TICK);
	}
}

FIXTURE_TEST(checksums_spare_an_edge_the_runs_that_it_has)
{
	struct message sums = { .type = MSG_HAVE };

	for (unsigned i = 0; i < 40; i++) {
		struct identity run = other_run(i);

		hear_new(f, 0, &run, 1);
	}
	edge_up(f, 1);
	sums.have.round = f->node->g.links[EDGE].walk.round;
	assert_int_not_equal(sums.have.round, 0);
	sums.have.all = true; /* an edge has no store to announce */
	hear(f, EDGE, &sums);
	assert_int_equal(f->fx.n, 0);
	sums.have.all = false;
	hear(f, EDGE, &sums);
	assert_int_equal(said_count(f, EDGE, MSG_HAVE), 1);
	assert_int_equal(said_to(f, EDGE, MSG_HAVE, 0)->have.ranges.n, 0);
}

FIXTURE_TEST(ages_reach_an_edge_before_their_messages)
{
	struct run_ages a = { other_run(1), .n = 1, .stamps = { { 5, 9000 } } };
	struct message m = { MSG_HAVE, .have.ages = { &a, 1 } };

	edge_up(f, 1);
	edge_up(f, 2);
	link_event(f, EDGE + 1, EV_FULL);
	hear(f, 0, &m);
	assert_int_equal(said_to(f, EDGE, MSG_HAVE, 0)->have.ages.n, 1);
	assert_null(said_to(f, EDGE + 1, MSG_HAVE, 0));
	assert_null(said_to(f, 0, MSG_HAVE, 0));
}

/* --- pings --- */

FIXTURE_TEST(silent_edges_are_pinged_and_dropped_in_few_ticks)
{
	int64_t pinged_ms[EDGE_SLOTS] = {};
	unsigned ticks = 0;

	make_server(f, 0);
	for (unsigned i = 0; i < EDGE_SLOTS; i++) {
		edge_up(f, i);
		(void)tick_until(f, EF_CHECK, 10);
	}
	for (; pinged_ms[EDGE_SLOTS - 1] == 0; ticks++) {
		assert_true(tick_until(f, EF_SAY, 5200));
		for (uint8_t i = 0; i < EDGE_SLOTS; i++)
			if (said_to(f, EDGE + i, MSG_LIVELINESS, 0) != nullptr)
				pinged_ms[i] = f->now - START_MS;
	}
	for (int i = 0; i < EDGE_SLOTS; i++)
		assert_in_range(pinged_ms[i] - 10 * i, 5000, 5100);
	assert_compare(ticks, <=, 25);
	assert_true(tick_until(f, EF_CHECK, 10000));
	assert_in_range(f->now - START_MS, 15000, 15100);
	link_event(f, EDGE, EV_CHECKED);
	assert_int_equal(effect_one(f, EF_UNLINK)->link, EDGE);
}

/* --- messages --- */

static void hear_batch(struct fixture *f, unsigned run, uint64_t first)
{
	static char text[1001];
	struct identity from = other_run(run);
	struct batch *b;

	memset(text, 'x', sizeof text - 1);
	b = batch_of(&from, first, first + BATCH - 1, text);
	hear_slice(f, 0, batch_all(b), 0, 0);
	batch_release(b);
}

/* Returns how many of the next messages the edge is sent at once. */
static uint64_t stream(struct fixture *f)
{
	hear_batch(f, 1, newest + 1);
	newest += BATCH;
	return sent_count(f, EDGE);
}

/* Links an edge that does not read. Returns the first seq that it is not sent.
 */
static uint64_t fill_outbox(struct fixture *f)
{
	edge_up(f, 1);
	while (stream(f) > 0)
		assert_compare(newest, <, 600);
	assert_compare(newest, >, 400);
	return newest - BATCH + 1;
}

/* Checks that the edge is sent the messages from *next on; returns how many. */
static uint64_t drain(struct fixture *f, uint64_t *next)
{
	const struct effect *e;

	link_event(f, EDGE, EV_DRAINED);
	for (size_t i = 0; (e = effect_at(f, EF_SEND, i)) != nullptr; i++) {
		assert_int_equal(e->send.v.first, *next);
		*next = e->send.v.last + 1;
	}
	return sent_count(f, EDGE);
}

static bool holds(const struct fixture *f)
{
	return node_pause_ms(f->node, false) > f->now;
}

FIXTURE_TEST(an_edge_that_reads_is_sent_every_message_at_once)
{
	unsigned watches = 0;

	edge_up(f, 1);
	for (int i = 0; i < 40; i++) {
		assert_int_equal(stream(f), BATCH);
		if (effect_count(f, EF_WATCH) == 0)
			continue;
		watches++;
		link_event(f, EDGE, EV_DRAINED);
	}
	assert_in_range(watches, 5, 10);
	assert_int_equal(stats(f).forwarded, newest);
}

FIXTURE_TEST(a_slow_edge_is_fed_from_the_store_until_it_has_caught_up)
{
	uint64_t next = fill_outbox(f);

	edge_up(f, 2);
	for (int i = 0; i < 20; i++) {
		assert_int_equal(stream(f), 0);
		assert_int_equal(sent_count(f, EDGE + 1), BATCH);
		link_event(f, EDGE + 1, EV_DRAINED);
	}
	assert_int_equal(node_trailing(f->node), 0);
	while (next <= newest) {
		assert_in_range(drain(f, &next), 1, 260);
		assert_null(said(f, MSG_HAVE));
	}
	f->now += 1000;
	assert_int_equal(drain(f, &next), 0);
	assert_int_equal(stream(f), BATCH);
}

FIXTURE_TEST(a_message_that_fills_a_hole_is_not_deferred)
{
	hear_batch(f, 2, 2 * BATCH + 1);
	fill_outbox(f);
	hear_batch(f, 2, 1);
	assert_int_equal(sent_count(f, EDGE), BATCH);
	hear_batch(f, 2, 3 * BATCH + 1);
	assert_int_equal(sent_count(f, EDGE), 0);
	hear_batch(f, 2, BATCH + 1);
	assert_int_equal(sent_count(f, EDGE), BATCH);
}

/* An edge gets no announcements, so a request must not end the pushing. */
FIXTURE_TEST(an_edge_that_fetches_old_messages_still_gets_new_ones)
{
	struct identity run = other_run(1);

	while (newest < 2000)
		stream(f);
	edge_up(f, 1);
	hear_range(f, EDGE, MSG_GET_DATA, &run, 1, newest);
	assert_in_range(sent_count(f, EDGE), 100, 130);
	assert_int_equal(stream(f), BATCH);
}

FIXTURE_TEST(an_edge_is_told_to_wait_for_what_it_trails)
{
	uint64_t next = fill_outbox(f);
	struct range lacks = { other_run(1), next, newest };
	struct message m = { MSG_HAVE, .have.lacks = { &lacks, 1 } };

	hear(f, EDGE, &m);
	check_only(&said_to(f, EDGE, MSG_HAVE, 0)->have.awaits, &lacks.run,
		   next, newest);
	assert_int_equal(drain(f, &next), BATCH);
	hear(f, EDGE, &m);
	assert_int_equal(f->fx.n, 0);
}

static void expect_told_gone(const struct fixture *f, uint64_t gone)
{
	const struct message *m = said_to(f, EDGE, MSG_HAVE, 0);
	struct identity run = other_run(1);

	assert_non_null(m);
	assert_true(identity_equal(&m->have.ages.v[0].run, &run));
	assert_int_equal(m->have.ages.v[0].gone, gone);
}

FIXTURE_TEST(an_edge_is_told_when_the_store_has_overtaken_it)
{
	fill_outbox(f);
	hear_batch(f, 2, 1);
	f->node->g.store.bytes_max = 1;
	while (f->node->g.store.count > 0)
		store_drop_first(&f->node->g.store);
	link_event(f, EDGE, EV_DRAINED);
	expect_told_gone(f, newest);
}

FIXTURE_TEST(an_edge_is_told_of_a_trailed_run_whose_record_goes)
{
	struct identity second = other_run(2), third = other_run(3);

	f->config.gossip.runs_max = 2;
	make_server(f, 1);
	fill_outbox(f);
	hear_new(f, 0, &second, 1);
	hear_new(f, 0, &third, 1);
	expect_told_gone(f, newest);
}

/* Streams 6.5 MB a second, and drains the edge after every so many batches.
 * Returns whether the stream is still held after four seconds. */
static bool is_waited_for(struct fixture *f, unsigned batches)
{
	make_server(f, 1);
	fill_outbox(f);
	while (newest < 2200) {
		stream(f);
		assert_false(holds(f));
	}
	while (newest < 4000)
		stream(f);
	for (unsigned i = 1; i <= 400; i++) {
		f->now += 10;
		if (i % batches == 0)
			link_event(f, EDGE, EV_DRAINED);
		stream(f);
	}
	return holds(f);
}

FIXTURE_TEST(the_stream_does_not_wait_for_an_edge_whose_link_has_ended)
{
	edge_up(f, 1);
	link_down(f, EDGE, DOWN_RESET);
	while (f->node->g.store.arrived_bytes < STORE_BYTES)
		stream(f);
	assert_false(holds(f));
}

FIXTURE_TEST(the_stream_waits_only_for_an_edge_that_keeps_the_high_rate)
{
	assert_false(is_waited_for(f, 1000)); /* frozen */
	assert_false(is_waited_for(f, 70));   /* 0.4 MB a second */
	assert_false(is_waited_for(f, 13));   /* 2 MB */
	assert_true(is_waited_for(f, 6));     /* 4.4 MB */
	assert_compare(node_pause_ms(f->node, true), >, f->now);
	f->node->g.overtaken = true;
	assert_int_equal(node_pause_ms(f->node, true), 0);
	assert_true(holds(f));
}

FIXTURE_TEST(a_full_edge_is_sent_nothing_and_then_told_of_the_store)
{
	struct identity run = other_run(1);

	f->config.gossip.store_bytes = 1 << 20; /* too small for trailing */
	f->values = true;
	fixture_relink(f, 1);
	node_values(f->node)->complete = true;
	edge_up(f, 1);
	while (newest < 700)
		assert_int_equal(stream(f), BATCH);
	link_event(f, EDGE, EV_FULL);
	assert_int_equal(stream(f), 0);
	link_event(f, EDGE, EV_DRAINED);
	check_only(&said_to(f, EDGE, MSG_HAVE, 1)->have.ranges, &run, 1,
		   newest);
	assert_int_equal(stream(f), BATCH);
}

FIXTURE_TEST(a_congested_or_new_link_inherits_no_backlog)
{
	fill_outbox(f);
	link_event(f, EDGE, EV_FULL);
	link_event(f, EDGE, EV_DRAINED);
	assert_int_equal(sent_count(f, EDGE), 0);
	while (stream(f) > 0)
		;
	edge_up(f, 1);
	assert_int_equal(stream(f), BATCH);
}

/* Returns the bytes in the store after a burst that the neighbor has brought.
 */
static uint64_t kept_of_burst(struct fixture *f)
{
	for (uint64_t end = newest + 5000; newest < end;)
		stream(f);
	return f->node->g.store.bytes;
}

FIXTURE_TEST(no_message_is_settled_while_an_edge_may_lack_it)
{
	f->config.gossip.history_bytes = 1 << 20;
	make_server(f, 1);
	assert_compare(kept_of_burst(f), <, 4 << 20);
	make_server(f, 1);
	edge_up(f, 1);
	assert_compare(kept_of_burst(f), >, 5 << 20);
	make_server(f, 1);
	hear_bye(f, edge_up(f, 1));
	assert_compare(kept_of_burst(f), >, 5 << 20);
}
