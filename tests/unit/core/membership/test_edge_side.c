/* An edge's own link, and what it tells the seeds (R35). */
#include "node_fixture.h"

static struct fixture *edge_new(void)
{
	struct fixture *f = fixture_new(1);

	f->values = f->edge = true;
	fixture_renew(f, 1);
	return f;
}

static void accept_dial(struct fixture *f, struct effect dial)
{
	dial_replies(f, dial.dial.id,
		     &(struct msg_peer_reply){ PEER_ACCEPTED,
					       { 7000, dial.dial.to },
					       .values = true,
					       .ids = true,
					       LINK_OFFERS });
}

static struct fixture *edge_linked_to(struct addr a)
{
	struct fixture *f = edge_new();

	node_values(f->node)->complete = true;
	join(f, &a, 1);
	accept_dial(f, *effect_one(f, EF_DIAL));
	assert_int_equal(node_neighbor_count(f->node), 1);
	return f;
}

/* Answers the next renewal with one peer. Returns how many it has asked for. */
static uint32_t renew(struct fixture *f, struct addr a)
{
	struct effect e;

	assert_true(tick_heard_until(f, EF_SEED, 70000));
	e = *effect_one(f, EF_SEED);
	seed_lists(f, (struct question){ 0, e.seed.question }, &a, 1);
	return e.seed.want;
}

/* Starts an edge with three seeds, and returns its two questions in q. */
static struct fixture *edge_started(struct question q[CONFIG_SEEDS_MAX])
{
	struct fixture *f = fixture_new(3);

	f->values = f->edge = true;
	fixture_renew(f, 1);
	start(f);
	assert_int_equal(questions(f, q), 2);
	assert_int_equal(q[0].question, ASK_LIST);
	assert_int_equal(q[1].question, ASK_REGISTER);
	return f;
}

TEST(a_new_edge_links_while_it_registers_with_a_majority)
{
	struct addr peers[] = { relayed_addr(1), number_addr(2),
				number_addr(3) };
	struct question q[CONFIG_SEEDS_MAX];
	struct fixture *f = edge_started(q);
	struct effect dial;

	seed_lists(f, q[0], peers, 3);
	assert_int_equal(effect_one(f, EF_SEED)->seed.seed, q[0].seed);
	assert_int_equal(effect_one(f, EF_SEED)->seed.question, ASK_REGISTER);
	dial = *effect_one(f, EF_DIAL);
	assert_true(addr_equal(&dial.dial.to, &peers[1]));
	accept_dial(f, dial);
	seed_lists(f, q[1], peers, 3);
	assert_int_equal(effect_count(f, EF_JOINED), 0);
	seed_lists(f, (struct question){ q[0].seed, ASK_REGISTER }, peers, 3);
	assert_int_equal(effect_one(f, EF_JOINED)->joined.answered, 2);
	assert_int_equal(effect_count(f, EF_DIAL), 0);
	assert_int_equal(node_neighbor_count(f->node), 1);
	fixture_free(f);
}

TEST(a_new_edge_replaces_a_seed_that_gives_no_preview)
{
	struct question q[CONFIG_SEEDS_MAX];
	struct fixture *f = edge_started(q);

	seed_silent(f, q[0]);
	assert_int_equal(effect_one(f, EF_SEED)->seed.seed,
			 3 - q[0].seed - q[1].seed);
	assert_int_equal(effect_one(f, EF_SEED)->seed.question, ASK_REGISTER);
	fixture_free(f);
}

TEST(a_preview_follows_its_seed_through_a_reload)
{
	struct question q[CONFIG_SEEDS_MAX];
	struct fixture *f = edge_started(q);
	struct config next;

	for (unsigned i = 0; i < 3; i++)
		f->config.seeds[i].port = (uint16_t)(i + 1);
	next = f->config;
	next.seeds[q[0].seed] = f->config.seeds[q[1].seed];
	next.seeds[q[1].seed] = f->config.seeds[q[0].seed];
	step(f, &(struct event){ .kind = EV_CONFIG, .config = &next });
	seed_lists(f, (struct question){ q[1].seed, ASK_LIST }, nullptr, 0);
	assert_int_equal(effect_one(f, EF_SEED)->seed.seed, q[1].seed);
	assert_int_equal(effect_one(f, EF_SEED)->seed.question, ASK_REGISTER);
	fixture_free(f);
}

/* A refusal without peers is followed by a question for the list. */
TEST(a_seed_that_refuses_a_new_edge_gives_no_second_preview)
{
	struct fixture *f = edge_new();
	struct msg_peer_list refusal = { .count = 1, .registered = true };

	start(f);
	seed_lists(f, (struct question){ 0, ASK_LIST }, nullptr, 0);
	step(f, &(struct event){ .kind = EV_SEED,
				 .seed = { .question = ASK_REGISTER,
					   .answered = true,
					   .list = &refusal } });
	assert_int_equal(effect_one(f, EF_SEED)->seed.question, ASK_LIST);
	seed_lists(f, (struct question){ 0, ASK_LIST }, nullptr, 0);
	assert_int_equal(effect_count(f, EF_SEED), 0);
	assert_int_equal(effect_count(f, EF_JOINED), 1);
	fixture_free(f);
}

TEST(an_edge_needs_no_preview_with_a_known_peer_or_after_its_first_round)
{
	struct fixture *f = edge_new();
	struct addr known = number_addr(1);

	known_note(&f->node->m.known, &known, true);
	start(f);
	assert_int_equal(effect_one(f, EF_SEED)->seed.question, ASK_REGISTER);

	fixture_renew(f, 1);
	start(f);
	seed_silent(f, (struct question){ 0, ASK_LIST });
	assert_true(tick_until(f, EF_SEED, 70000));
	assert_int_equal(effect_one(f, EF_SEED)->seed.question, ASK_REGISTER);
	fixture_free(f);
}

TEST(an_edge_with_a_direct_link_never_rotates)
{
	struct fixture *f = edge_linked_to(number_addr(1));

	for (int i = 0; i < 12; i++) {
		assert_int_equal(renew(f, number_addr(2)), 0);
		assert_int_equal(effect_count(f, EF_DIAL), 0);
	}
	step(f, &(struct event){ EV_DIAL, .dial = number_addr(2) });
	accept_dial(f, *effect_one(f, EF_DIAL));
	assert_int_equal(effect_count(f, EF_REFUSE), 1);
	assert_int_equal(effect_count(f, EF_UNLINK), 0);
	fixture_free(f);
}

TEST(an_edge_replaces_a_relayed_link_only_by_a_direct_one)
{
	struct fixture *f = edge_linked_to(relayed_addr(1));
	struct addr direct = number_addr(2);
	struct neighbor v[LINK_SLOTS];

	assert_int_not_equal(renew(f, relayed_addr(2)), 0);
	assert_int_equal(effect_count(f, EF_DIAL), 0);
	renew(f, direct);
	accept_dial(f, *effect_one(f, EF_DIAL));
	assert_int_equal(effect_one(f, EF_UNLINK)->unlink.bye, BYE_ROTATE);
	assert_int_equal(node_neighbors(f->node, v), 1);
	assert_true(addr_equal(&v[0].id.addr, &direct));
	fixture_free(f);
}

/* A relayed full member would drop such a link once a seed answers. */
TEST(a_link_in_the_lan_is_all_that_an_edge_needs)
{
	struct fixture *f = edge_new();
	struct addr till = relayed_addr(1);

	join(f, nullptr, 0);
	step(f, &(struct event){ EV_LINE, .line = { node_self(f->node)->addr,
						    .lan = { &till, 1 } } });
	accept_dial(f, *effect_one(f, EF_DIAL));
	assert_int_equal(node_neighbor_count(f->node), 1);
	assert_int_equal(f->node->m.overlay.repair_ms, NEVER_MS);
	fixture_free(f);
}

TEST(an_edge_asks_its_full_member_for_no_peers_if_the_seeds_are_silent)
{
	struct fixture *f = edge_linked_to(number_addr(1));

	step(f, &(struct event){ EV_MOVE, .port = EDGE_PORT });
	accept_dial(f, *effect_one(f, EF_DIAL));
	seed_silent(f, (struct question){ 0, ASK_REGISTER });
	assert_int_equal(node_neighbor_count(f->node), 1);
	assert_null(said(f, MSG_GET_PEER_LIST));
	fixture_free(f);
}

TEST(an_edge_accepts_no_link_and_keeps_its_address)
{
	struct fixture *f = edge_new();
	struct identity other = number_id(1);
	struct addr own = node_self(f->node)->addr;

	join(f, nullptr, 0);
	assert_int_equal(request(f, &other), LINK_NONE);
	step(f, &(struct event){ EV_LINE, .line = { own, .taken = true } });
	assert_true(addr_equal(&node_self(f->node)->addr, &own));
	fixture_free(f);
}

static void refuse_dial(struct fixture *f, bool no_place)
{
	const struct effect *e = effect_one(f, EF_DIAL);

	dial_replies(f, e->dial.id,
		     &(struct msg_peer_reply){ PEER_BUSY,
					       { 7000, e->dial.to },
					       .no_place = no_place });
}

TEST(an_edge_without_a_place_says_so_tries_the_others_and_backs_off)
{
	struct addr servers[] = { number_addr(1), number_addr(2),
				  number_addr(3) };
	struct fixture *f = edge_new();
	unsigned rounds = 0;

	join(f, servers, 3);
	refuse_dial(f, false);
	assert_false(stats(f).no_place);
	refuse_dial(f, true);
	refuse_dial(f, false);
	assert_true(stats(f).no_place);
	assert_int_equal(effect_count(f, EF_DIAL), 0);
	for (; f->now < START_MS + 300000; rounds++) {
		renew(f, servers[0]);
		refuse_dial(f, true);
	}
	assert_in_range(rounds, 10, 25);
	renew(f, servers[0]);
	accept_dial(f, *effect_one(f, EF_DIAL));
	assert_false(stats(f).no_place);
	step(f, &(struct event){ EV_DIAL, .dial = servers[1] });
	refuse_dial(f, true);
	assert_false(stats(f).no_place);
	fixture_free(f);
}

TEST(an_edge_passes_nothing_on)
{
	struct fixture *f = edge_linked_to(number_addr(1));
	struct identity run = other_run(1), server = number_id(1);

	assert_null(said(f, MSG_GRAFT));
	assert_true(hear_new(f, LINK_NONE, &run, 1));
	assert_int_equal(sent_to(f), 0);
	assert_false(hear_new(f, 0, &run, 1));
	assert_null(said(f, MSG_PRUNE));
	assert_true(hear_new(f, 0, &server, 1));
	assert_false(wait_said(f, MSG_HAVE, 3000));
	link_event(f, 0, EV_FULL);
	link_event(f, 0, EV_DRAINED);
	assert_null(said(f, MSG_HAVE));
	step_kind(f, EV_STOP);
	assert_null(said(f, MSG_HAVE));
	fixture_free(f);
}

static void fill_table(struct fixture *f)
{
	node_values(f->node)->complete = true;
	step_kind(f, EV_VALUES);
}

TEST(an_edge_tells_the_seeds_at_once_that_its_table_is_complete)
{
	/* The table may fill while the first Register is still under way. */
	for (int early = 0; early < 2; early++) {
		struct question q = { 0, ASK_REGISTER };
		struct addr server = number_addr(1);
		struct fixture *f = edge_new();

		start(f);
		assert_true(effect_one(f, EF_SEED)->seed.unfilled);
		if (early)
			fill_table(f);
		seed_lists(f, q, &server, 1);
		accept_dial(f, *effect_one(f, EF_DIAL));
		if (!early) {
			assert_false(tick_heard_until(f, EF_SEED, 10000));
			fill_table(f);
		}
		assert_true(tick_until(f, EF_SEED, 0));
		assert_false(effect_one(f, EF_SEED)->seed.unfilled);
		seed_lists(f, q, nullptr, 0);
		assert_false(tick_heard_until(f, EF_SEED, 50000));
		fixture_free(f);
	}
}

TEST(a_full_member_with_an_incomplete_table_is_remembered_as_before)
{
	struct fixture *f = edge_new();

	f->edge = false;
	fixture_renew(f, 1);
	start(f);
	assert_false(effect_one(f, EF_SEED)->seed.unfilled);
	fixture_free(f);
}
