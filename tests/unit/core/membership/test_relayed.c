/* R28 at one node: when it takes a relayed address, and which links it keeps.
 */
#include "node_fixture.h"

#define PORT (1000 + SELF)
#define INSIDE 1  /* the node's own host */
#define OUTSIDE 2 /* that of its router */

static struct fixture *node_at(struct addr a, size_t seeds,
			       struct node_options o)
{
	struct fixture *f = fixture_new(seeds);

	strcpy(f->config.security.key_file, "key");
	o.config = &f->config;
	o.self = (struct identity){ 7000, a };
	node_free(f->node);
	f->node = node_new(&o);
	return f;
}

/* --- relay = auto --- */

struct site {
	const char *name;
	const char *seeds; /* a letter each: new, old, or - for down */
	unsigned seen;     /* the host that the seeds see */
	unsigned reaches;  /* so many Registers of that host succeed */
	bool bound;        /* the node listens on INSIDE only */
	bool disabled, relayed;
};

static void answer_as(struct fixture *f, struct site *site,
		      const struct effect *e)
{
	char kind = site->seeds[e->seed.seed];
	struct msg_peer_list list = { .you = host_addr(site->seen, 40000),
				      .period_ms = 60000,
				      .relays = kind == 'n' };

	list.reachable = site->reaches > 0 &&
			 addr_same_host(&list.you, &e->seed.self.addr);
	site->reaches -= list.reachable;
	step(f, &(struct event){ .kind = EV_SEED,
				 .seed = { .seed = e->seed.seed,
					   .question = e->seed.question,
					   .own = e->seed.self.addr,
					   .answered = kind != '-',
					   .list = &list } });
}

/* Returns the number of rounds until the node is relayed, or 0 for never. */
static unsigned rounds_until_relayed(struct fixture *f, struct site site)
{
	start(f);
	for (unsigned round = 1; round < 20; round++) {
		struct effect asked[32];
		size_t n = 0;

		for (size_t next = 0;; next++) {
			if (addr_is_relayed(&node_self(f->node)->addr))
				return round;
			for (size_t i = 0; i < effect_count(f, EF_SEED); i++) {
				assert_compare(n, <, COUNT_OF(asked));
				asked[n++] = *effect_at(f, EF_SEED, i);
			}
			if (next == n)
				break;
			answer_as(f, &site, &asked[next]);
		}
		assert_true(tick_until(f, EF_SEED, 100000));
	}
	return 0;
}

TEST(switches_at_once_behind_a_router_that_forwards_nothing)
{
	static const struct site sites[] = {
		{ "router", "nnn", OUTSIDE, .relayed = true },
		{ "one seed", "n", OUTSIDE, .relayed = true },
		{ "bound", "nnn", OUTSIDE, .bound = true, .relayed = true },
		{ "one old seed", "nno", OUTSIDE, .relayed = true },
		{ "two seeds down", "n--", OUTSIDE, .relayed = true },
		{ "forwarded", "nnn", OUTSIDE, .reaches = 1000 },
		{ "forwarded, one seed", "n", OUTSIDE, .reaches = 1000 },
		{ "reached by a majority", "nnn", OUTSIDE, .reaches = 2 },
		{ "firewall, old seeds", "ooo", .seen = INSIDE },
		{ "old majority", "noo", .seen = OUTSIDE },
		{ "old majority, one down", "no-", .seen = OUTSIDE },
		{ "old majority of five", "nnooo", .seen = OUTSIDE },
		{ "relay = no", "nnn", OUTSIDE, .disabled = true },
	};

	EACH_NAMED_ROW (i, sites) {
		for (size_t k = 0; k < 10; k++) {
			const struct site *site = &sites[i];
			struct node_options o = { .learn_address = !site->bound,
						  .rng_seed = 10 * i + k };
			struct fixture *f;
			unsigned rounds;

			if (!site->disabled)
				o.relayed = relayed_addr(SELF);
			f = node_at(host_addr(INSIDE, PORT),
				    strlen(site->seeds), o);
			rounds = rounds_until_relayed(f, *site);
			if ((rounds > 0) != site->relayed ||
			    (rounds > 1 && strpbrk(site->seeds, "o-") == NULL))
				fail_msg("%s: %u rounds", site->name, rounds);
			fixture_free(f);
		}
	}
}

TEST(refusals_of_the_inner_address_do_not_count)
{
	struct site forwarded = { "", "nnn", OUTSIDE, .reaches = 0 };
	struct fixture *f =
		node_at(host_addr(INSIDE, PORT), 3,
			(struct node_options){ .learn_address = true,
					       .relayed = relayed_addr(SELF) });
	struct effect first, second;

	start(f);
	first = *effect_at(f, EF_SEED, 0);
	second = *effect_at(f, EF_SEED, 1);
	answer_as(f, &forwarded, &first);
	first = *effect_one(f, EF_SEED);
	answer_as(f, &forwarded, &second);
	answer_as(f, &forwarded, &first); /* only this dial-back counts */
	assert_false(addr_is_relayed(&node_self(f->node)->addr));
	fixture_free(f);
}

/* --- giving up an address --- */

#define RELAYED 0

struct region {
	const char *name;
	/* A letter per seed. It reaches the inner address, the outer one or
	 * none; l is local and reaches the inner one, and - is down. */
	const char *seeds;
	unsigned seen, ends_at;
	int64_t outage_ms[2]; /* no dial succeeds from, and until */
};

static void answer_in(struct fixture *f, const struct region *r,
		      const struct effect *e, int64_t ms)
{
	char kind = r->seeds[e->seed.seed];
	struct addr open = host_addr(kind == 'o' ? OUTSIDE : INSIDE, PORT);
	struct msg_peer_list list = {
		.you = host_addr(r->seen, 40000),
		.period_ms = 60000,
		.relays = true,
		.reachable = kind != 'n' &&
			     addr_equal(&open, &e->seed.self.addr) &&
			     (ms < r->outage_ms[0] || ms >= r->outage_ms[1])
	};

	if (kind == 'l')
		list.you = (struct addr){ { 127, 0, 0, 1 }, 40000, ADDR_V4, 0 };
	step(f, &(struct event){ .kind = EV_SEED,
				 .seed = { .seed = e->seed.seed,
					   .question = e->seed.question,
					   .own = e->seed.self.addr,
					   .answered = kind != '-',
					   .list = &list } });
}

static struct fixture *wildcard_node(size_t seeds, uint64_t rng_seed)
{
	struct node_options o = { .learn_address = true,
				  .relayed = relayed_addr(SELF),
				  .rng_seed = rng_seed };
	struct fixture *f = node_at(host_addr(INSIDE, PORT), seeds, o);

	start(f);
	return f;
}

/* Runs the node for ten minutes. Returns when its address last changed. */
static int64_t settle_in(struct fixture *f, const struct region *r)
{
	int64_t began_ms = f->now, changed_ms = 0;

	while (f->now < began_ms + 600000) {
		struct effect asked[32];

		for (size_t next = 0, n = 0;; next++) {
			if (effect_count(f, EF_ADDRESS) > 0)
				changed_ms = f->now - began_ms;
			for (size_t i = 0; i < effect_count(f, EF_SEED); i++) {
				assert_compare(n, <, COUNT_OF(asked));
				asked[n++] = *effect_at(f, EF_SEED, i);
			}
			if (next == n)
				break;
			answer_in(f, r, &asked[next], f->now - began_ms);
		}
		assert_true(tick_until(f, EF_SEED, 100000));
	}
	return changed_ms;
}

TEST(an_address_is_kept_while_a_majority_can_reach_it)
{
	static const struct region regions[] = {
		{ "firewall", "nnn", INSIDE, RELAYED, { 0 } },
		{ "firewall, one seed", "n", INSIDE, RELAYED, { 0 } },
		{ "firewall, two down", "n--", INSIDE, RELAYED, { 0 } },
		{ "firewall, own seed", "lnn", INSIDE, RELAYED, { 0 } },
		{ "three regions", "loo", OUTSIDE, OUTSIDE, { 0 } },
		{ "one region down", "lo-", OUTSIDE, OUTSIDE, { 0 } },
		{ "closed port", "lnn", OUTSIDE, RELAYED, { 0 } },
		{ "one refuses", "iin", INSIDE, INSIDE, { 0 } },
		{ "one refuses, one down", "in-", INSIDE, INSIDE, { 0 } },
		{ "slow start", "iii", INSIDE, INSIDE, { 0, 5900 } },
		{ "slow start, one seed", "i", INSIDE, INSIDE, { 0, 5900 } },
		{ "long outage", "iii", INSIDE, INSIDE, { 1, 500000 } },
		{ "outage in a cloud", "iii", OUTSIDE, INSIDE, { 1, 90000 } },
	};

	EACH_NAMED_ROW (i, regions) {
		for (size_t k = 0; k < 20; k++) {
			const struct region *r = &regions[i];
			struct fixture *f =
				wildcard_node(strlen(r->seeds), 20 * i + k);
			struct addr want =
				r->ends_at == RELAYED
					? relayed_addr(SELF)
					: host_addr(r->ends_at, PORT);
			int64_t ms = settle_in(f, r);

			if (!addr_equal(&node_self(f->node)->addr, &want) ||
			    ms > 7000)
				fail_msg("%s: %s after %d ms", r->name,
					 addr_text(&node_self(f->node)->addr).s,
					 (int)ms);
			fixture_free(f);
		}
	}
}

/* Waits for a withdrawal of the inner address, and returns it. */
static struct msg_death withdrawal(struct fixture *f, uint64_t seeds,
				   int64_t ms)
{
	struct addr inner = host_addr(INSIDE, PORT);
	const struct effect *e;

	assert_true(effect_count(f, EF_DEATH) > 0 ||
		    tick_until(f, EF_DEATH, ms));
	e = effect_one(f, EF_DEATH);
	assert_int_equal(e->death.seeds, seeds);
	assert_true(addr_equal(&e->death.death.id.addr, &inner));
	assert_false(e->death.death.has_lease);
	assert_int_equal(e->death.death.id.incarnation, 0);
	return e->death.death;
}

TEST(a_withdrawal_is_repeated_after_a_late_answer_and_for_a_silent_seed)
{
	struct region refuses = { .seeds = "nnn", .seen = OUTSIDE };
	struct region lists = { .seeds = "iii", .seen = OUTSIDE };
	struct fixture *f = wildcard_node(3, 0);
	struct effect first = *effect_at(f, EF_SEED, 0);
	struct effect late = *effect_at(f, EF_SEED, 1);
	struct event silent = { .kind = EV_SEED,
				.seed = { .seed = 2, .question = ASK_DEATH } };
	int64_t began_ms = f->now;

	link_up(f, 2);
	answer_in(f, &refuses, &first, 0);
	effect_one(f, EF_UNLINK);
	withdrawal(f, 7, 1);
	answer_in(f, &lists, &late, 0);
	silent.seed.death = withdrawal(f, 7, 1);
	for (int i = 0; i < 36; i++) {
		step(f, &silent);
		withdrawal(f, 4, 31000);
	}
	assert_compare(f->now, >, began_ms + 60000);
	step(f, &silent);
	assert_false(tick_until(f, EF_DEATH, 100000));
	fixture_free(f);
}

TEST(a_listed_peer_switches_on_request_if_it_may)
{
	static const struct site sites[] = {
		{ "three seeds", "nnn", .relayed = true },
		{ "one seed", "n", .relayed = true },
		{ "two seeds down", "n--", .relayed = true },
		{ "one of two is old", "no", .relayed = true },
		{ "old majority", .seeds = "noo" },
		{ "old seed, others down", .seeds = "o--" },
		{ "all down", .seeds = "---" },
		{ "relay = no", "nnn", .disabled = true },
	};
	const struct event relay = { .kind = EV_RELAY };

	EACH_ROW (i, sites) {
		struct site site = sites[i];
		size_t seeds = strlen(site.seeds);
		struct node_options o = { 0 };
		struct fixture *f;

		site.seen = INSIDE;
		site.reaches = 1000;
		if (!site.disabled)
			o.relayed = relayed_addr(SELF);
		f = node_at(host_addr(INSIDE, PORT), seeds, o);
		assert_int_equal(rounds_until_relayed(f, site), 0);
		step(f, &relay);
		if (addr_is_relayed(&node_self(f->node)->addr) != site.relayed)
			fail_msg("%s: expected %s address", site.name,
				 site.relayed ? "a relayed" : "a direct");
		if (site.relayed)
			withdrawal(f, (1u << seeds) - 1, 1);
		step(f, &relay);
		assert_int_equal(effect_count(f, EF_ADDRESS), 0);
		assert_false(tick_until(f, EF_DEATH, 1000));
		fixture_free(f);
	}
}

/* --- a relayed member --- */

static struct fixture *relayed_node(const struct addr *listed, size_t n)
{
	struct fixture *f =
		node_at(relayed_addr(SELF), 1, (struct node_options){ 0 });

	join(f, listed, n);
	return f;
}

static void line_event(struct fixture *f, bool taken)
{
	step(f,
	     &(struct event){ .kind = EV_LINE,
			      .line = { relayed_addr(SELF), .taken = taken } });
}

/* Sends a request from behind the one router; returns the slot or LINK_NONE. */
static uint8_t relayed_asks(struct fixture *f, unsigned number, bool urgent)
{
	struct msg_peer_request m = { .id = { 7000, relayed_addr(number) },
				      .urgent = urgent,
				      .listed = true };

	step(f, &(struct event){ .kind = EV_REQUEST,
				 .request = { .conn = ++f->conns,
					      .from = host_addr(OUTSIDE, 40000),
					      .request = &m } });
	return effect_one(f, EF_VERDICT)->link;
}

/* Tells whether the node still looks for links, well before its renewal. */
static bool repairs(struct fixture *f)
{
	return tick_heard_until(f, EF_SEED, 5000);
}

TEST(a_clone_takes_another_address_once_and_keeps_no_link_under_the_old)
{
	struct identity server = number_id(1);
	struct fixture *f = relayed_node(&server.addr, 1);
	uint32_t dial = effect_one(f, EF_DIAL)->dial.id;
	struct addr old = relayed_addr(SELF), now;

	link_up(f, 2);
	line_event(f, true);
	effect_one(f, EF_ADDRESS);
	effect_one(f, EF_UNLINK);
	now = effect_one(f, EF_SEED)->seed.self.addr;
	assert_true(addr_is_relayed(&now));
	assert_false(addr_equal(&now, &old));
	assert_int_equal(now.port, PORT);
	line_event(f, true); /* from another seed */
	assert_true(addr_equal(&node_self(f->node)->addr, &now));
	dial_accepted(f, dial, &server);
	effect_one(f, EF_REFUSE);
	fixture_free(f);
}

TEST(two_backbone_links_suffice_and_a_returning_line_registers)
{
	struct addr other = relayed_addr(1);
	struct fixture *f = relayed_node(NULL, 0);

	link_up(f, 1);
	link_up(f, 2);
	assert_false(repairs(f));
	line_event(f, false);
	assert_true(tick_until(f, EF_SEED, 1));
	seed_lists(f, (struct question){ 0, ASK_REGISTER }, &other, 1);
	assert_int_equal(effect_count(f, EF_DIAL), 0); /* no rotation to it */
	fixture_free(f);
}

TEST(links_from_relayed_members_do_not_suffice)
{
	struct fixture *f = relayed_node(NULL, 0);

	for (unsigned i = 0; i < 4; i++)
		relayed_asks(f, i, false);
	assert_true(repairs(f));
	assert_int_equal(effect_one(f, EF_SEED)->seed.question, ASK_REGISTER);
	fixture_free(f);
}

TEST(a_full_relayed_member_dials_no_relayed_address)
{
	struct fixture *f = relayed_node(NULL, 0);
	struct addr other = relayed_addr(50);

	for (unsigned i = 0; i < 12; i++)
		relayed_asks(f, i, true);
	assert_true(repairs(f));
	seed_lists(f, (struct question){ 0, ASK_REGISTER }, &other, 1);
	assert_int_equal(effect_count(f, EF_DIAL), 0);
	fixture_free(f);
}

TEST(a_relayed_member_dials_two_and_prefers_listed_direct_addresses)
{
	struct addr listed[32] = { number_addr(0), number_addr(1) };
	struct addr third = number_addr(2);
	struct fixture *f;

	for (unsigned i = 2; i < COUNT_OF(listed); i++)
		listed[i] = relayed_addr(i);
	f = relayed_node(listed, COUNT_OF(listed));
	assert_int_equal(effect_count(f, EF_DIAL), 2);
	assert_false(addr_is_relayed(&effect_at(f, EF_DIAL, 0)->dial.to));
	assert_false(addr_is_relayed(&effect_at(f, EF_DIAL, 1)->dial.to));
	dial_replies(f, effect_at(f, EF_DIAL, 0)->dial.id,
		     &(struct msg_peer_reply){ .verdict = PEER_BUSY,
					       .redirect = { &third, 1 } });
	assert_true(addr_is_relayed(&effect_one(f, EF_DIAL)->dial.to));
	fixture_free(f);
}

/* --- a server --- */

static uint8_t unlisted_asks(struct fixture *f, unsigned number,
			     uint64_t neighbors, bool urgent)
{
	return request_as(f,
			  &(struct msg_peer_request){ .id = number_id(number),
						      .neighbors = neighbors,
						      .urgent = urgent });
}

TEST(a_server_accepts_eight_relayed_members_of_one_router_if_it_has_a_key)
{
	struct fixture *f = fixture_with_links(0);

	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(relayed_asks(f, i, false) != LINK_NONE, i < 2);
	strcpy(f->config.security.key_file, "key");
	for (unsigned i = 2; i < 9; i++)
		assert_int_equal(relayed_asks(f, i, false) != LINK_NONE, i < 8);
	assert_int_not_equal(relayed_asks(f, 8, true), LINK_NONE);
	assert_true(repairs(f));
	fixture_free(f);
}

TEST(a_server_dials_two_relayed_members_and_says_that_it_is_listed)
{
	struct addr listed[] = { relayed_addr(1), relayed_addr(2),
				 relayed_addr(3) };
	struct fixture *f = fixture_new(1);

	join(f, listed, COUNT_OF(listed));
	assert_int_equal(effect_count(f, EF_DIAL), 2);
	assert_true(effect_at(f, EF_DIAL, 0)->dial.request.listed);
	fixture_free(f);
}

TEST(evicts_outside_the_backbone_and_spares_only_links)
{
	struct fixture *f = fixture_with_links(6);

	for (unsigned i = 6; i < 12; i++)
		unlisted_asks(f, i, i == 9 ? 2 : 1, false);
	assert_int_equal(unlisted_asks(f, 20, 1, false), LINK_NONE);
	assert_int_equal(unlisted_asks(f, 20, 0, true), 9);
	assert_int_equal(link_up(f, 21), 6);
	fixture_free(f);
}

TEST(a_full_server_dials_the_backbone_and_recognizes_older_members_of_it)
{
	struct addr listed[] = { number_addr(0), number_addr(20) };
	struct identity server = number_id(20);
	struct fixture *f = fixture_with_links(0);

	for (unsigned i = 0; i < 12; i++)
		unlisted_asks(f, i, 2, false);
	assert_true(repairs(f));
	seed_lists(f, (struct question){ 0, ASK_LIST }, listed, 2);
	dial_accepted(f, effect_one(f, EF_DIAL)->dial.id, &server);
	assert_int_equal(effect_one(f, EF_ADOPT)->link, 1);
	fixture_free(f);
}

TEST(neither_rotation_nor_urgency_takes_a_needed_backbone_link)
{
	struct identity dialed[] = { { 7000, relayed_addr(1) }, number_id(20) };
	struct fixture *f = fixture_with_links(3);

	f->config.overlay.links_max = 3;
	assert_int_equal(unlisted_asks(f, 3, 0, true), LINK_NONE);
	f->config.overlay.links_max = 4;
	EACH_ROW (i, dialed) {
		struct identity id = dialed[i];

		f->now++;
		step(f, &(struct event){ .kind = EV_DIAL, .dial = id.addr });
		dial_accepted(f, effect_one(f, EF_DIAL)->dial.id, &id);
	}
	assert_int_equal(effect_one(f, EF_UNLINK)->link, 3);
	fixture_free(f);
}

TEST(stops_following_redirects_until_a_dial_succeeds)
{
	struct identity next = number_id(0);
	struct msg_peer_reply busy = { .verdict = PEER_BUSY,
				       .redirect = { &next.addr, 1 } };
	struct addr listed[] = { number_addr(50), number_addr(51) };
	struct fixture *f = fixture_new(1);
	uint32_t second;

	join(f, &next.addr, 1);
	for (unsigned i = 1; i <= 17; i++) {
		next = number_id(i % 2);
		dial_replies(f, effect_one(f, EF_DIAL)->dial.id, &busy);
	}
	assert_int_equal(effect_count(f, EF_DIAL), 0);
	assert_true(repairs(f));
	seed_lists(f, (struct question){ 0, ASK_LIST }, listed, 2);
	second = effect_at(f, EF_DIAL, 1)->dial.id;
	dial_accepted(f, effect_at(f, EF_DIAL, 0)->dial.id, &next);
	next = number_id(2);
	dial_replies(f, second, &busy);
	effect_one(f, EF_DIAL);
	fixture_free(f);
}

/* --- the LAN, without a seed --- */

static void tunnels_fail(struct fixture *f)
{
	struct addr lan[] = { relayed_addr(1), relayed_addr(2),
			      relayed_addr(3) };

	step(f, &(struct event){ .kind = EV_LINE,
				 .line = { relayed_addr(SELF),
					   .lan = { lan, COUNT_OF(lan) } } });
}

static void both_dials_succeed(struct fixture *f)
{
	struct effect v[2];

	assert_int_equal(effect_count(f, EF_DIAL), 2);
	for (size_t i = 0; i < 2; i++)
		v[i] = *effect_at(f, EF_DIAL, i);
	for (size_t i = 0; i < 2; i++)
		dial_accepted(f, v[i].dial.id,
			      &(struct identity){ 7000, v[i].dial.to });
}

TEST(links_in_the_lan_last_until_the_repair_has_succeeded)
{
	struct addr servers[] = { number_addr(1), number_addr(2) };
	struct fixture *f = relayed_node(NULL, 0);

	tunnels_fail(f);
	both_dials_succeed(f);
	tunnels_fail(f);
	assert_int_equal(effect_count(f, EF_DIAL), 0);
	assert_true(repairs(f));
	seed_lists(f, (struct question){ 0, ASK_REGISTER }, servers, 2);
	both_dials_succeed(f);
	assert_int_equal(links_count(&f->node->n), 2);
	assert_int_equal(backbone_surplus(&f->node->n), 0);
	tunnels_fail(f);
	assert_int_equal(effect_count(f, EF_DIAL), 0);
	fixture_free(f);
}

TEST(dials_in_the_lan_do_not_hold_up_the_repair)
{
	struct addr servers[] = { number_addr(1), number_addr(2) };
	struct fixture *f = relayed_node(NULL, 0);

	tunnels_fail(f);
	assert_int_equal(effect_count(f, EF_DIAL), 2);
	assert_true(repairs(f));
	seed_lists(f, (struct question){ 0, ASK_REGISTER }, servers, 2);
	both_dials_succeed(f);
	fixture_free(f);
}

TEST(a_relayed_start_dials_its_last_direct_neighbors_before_a_seed_answers)
{
	struct known_peer known[] = { { relayed_addr(1), true },
				      { number_addr(2), false },
				      { number_addr(3), true },
				      { number_addr(4), true },
				      { number_addr(5), true } };
	struct node_options o = { .known = known, .known_count = 5 };
	struct fixture *f = node_at(number_addr(SELF), 1, o);

	start(f);
	assert_int_equal(effect_count(f, EF_DIAL), 0);
	fixture_free(f);
	f = node_at(relayed_addr(SELF), 1, o);
	start(f);
	for (size_t i = 0; i < 2; i++)
		assert_true(addr_equal(&effect_at(f, EF_DIAL, i)->dial.to,
				       &known[2 + i].addr));
	both_dials_succeed(f);
	seed_lists(f, (struct question){ 0, ASK_REGISTER }, &known[4].addr, 1);
	assert_int_equal(effect_count(f, EF_DIAL), 0);
	assert_int_equal(effect_count(f, EF_SETTLED), 1);
	fixture_free(f);
}

TEST(reads_wait_for_the_early_dials_although_the_seeds_are_down)
{
	struct known_peer known = { number_addr(3), true };
	struct node_options o = { .known = &known,
				  .known_count = 1,
				  .values = true };
	struct value_setting settled = { .company = VALUES_CUT_OFF,
					 .age_ms = 2000 };
	struct fixture *f = node_at(relayed_addr(SELF), 1, o);

	start(f);
	seed_silent(f, (struct question){ 0, ASK_REGISTER });
	assert_int_equal(effect_count(f, EF_SETTLED), 1);
	assert_int_equal(node_value_outlook(f->node, &settled).exchange,
			 EXCHANGE_STARTING);
	fixture_free(f);
}

TEST(a_peer_that_becomes_relayed_dials_while_it_registers_again)
{
	struct addr listed[] = { relayed_addr(1), number_addr(3),
				 number_addr(4), number_addr(5) };
	struct msg_peer_list list = { .you = host_addr(OUTSIDE, 40000),
				      .peers = { listed, COUNT_OF(listed) },
				      .relays = true };
	struct node_options o = { .relayed = relayed_addr(SELF) };
	struct fixture *f = node_at(host_addr(INSIDE, PORT), 1, o);

	start(f);
	step(f, &(struct event){ .kind = EV_SEED,
				 .seed = { .question = ASK_REGISTER,
					   .answered = true,
					   .list = &list } });
	assert_true(addr_equal(&effect_at(f, EF_DIAL, 0)->dial.request.id.addr,
			       &o.relayed));
	both_dials_succeed(f);
	assert_int_equal(backbone_links_counted(&f->node->n), 2);
	fixture_free(f);
}

TEST(a_new_peer_dials_two_links_while_the_seeds_test_its_router)
{
	struct addr listed[] = { relayed_addr(1), number_addr(3),
				 number_addr(4), number_addr(5) };
	struct msg_peer_list list = { .you = host_addr(OUTSIDE, 40000),
				      .peers = { listed, COUNT_OF(listed) },
				      .relays = true };
	struct event refusal = { .kind = EV_SEED,
				 .seed = { .question = ASK_REGISTER,
					   .answered = true,
					   .list = &list } };
	struct addr relayed = relayed_addr(SELF);
	struct fixture *f = wildcard_node(1, 0);

	step(f, &refusal);
	both_dials_succeed(f);
	assert_true(f->node->n.tests_address);
	step(f, &refusal);
	assert_false(f->node->n.tests_address);
	assert_true(addr_equal(&effect_at(f, EF_DIAL, 0)->dial.request.id.addr,
			       &relayed));
	both_dials_succeed(f);
	assert_int_equal(links_count(&f->node->n), 2);
	fixture_free(f);
}

TEST(the_test_of_an_address_ends_even_if_no_seed_answers_again)
{
	struct site router = { "router", "n", .seen = OUTSIDE };
	struct fixture *f = wildcard_node(1, 0);
	struct effect asked = *effect_one(f, EF_SEED);

	answer_as(f, &router, &asked);
	assert_true(f->node->n.tests_address);
	assert_true(tick_until(f, EF_JOINED, 10000));
	assert_false(f->node->n.tests_address);
	fixture_free(f);
}

/* Returns a daemon with all its links, which has just begun a renewal. */
static struct fixture *renewing_daemon(bool is_relayed, bool is_complete,
				       bool has_value_link)
{
	struct addr servers[] = { number_addr(1), number_addr(2) };
	struct fixture *f =
		node_at(is_relayed ? relayed_addr(SELF) : number_addr(SELF), 3,
			(struct node_options){ .values = true });
	struct question asked[CONFIG_SEEDS_MAX] = {};

	f->config.overlay.dials = is_relayed ? 4 : 2;
	node_values(f->node)->complete = is_complete;
	start(f);
	assert_int_equal(questions(f, asked), 2);
	seed_lists(f, asked[0], servers, 2);
	seed_lists(f, asked[1], servers, 2);
	both_dials_succeed(f);
	f->node->n.links[0].values = has_value_link;
	assert_true(tick_heard_until(f, EF_SEED, 70000));
	return f;
}

TEST(only_a_relayed_daemon_that_lacks_no_values_asks_one_seed_for_addresses)
{
	static const struct {
		bool is_relayed, is_complete, has_value_link, asks_both;
	} rows[] = { { true, true, true, false },
		     { false, true, true, true },
		     { true, false, true, true },
		     { true, true, false, true } };

	EACH_ROW (i, rows) {
		struct fixture *f =
			renewing_daemon(rows[i].is_relayed, rows[i].is_complete,
					rows[i].has_value_link);
		struct question asked[CONFIG_SEEDS_MAX] = {};
		struct addr server = number_addr(1);

		assert_int_equal(effect_at(f, EF_SEED, 0)->seed.want, 32);
		assert_int_equal(effect_at(f, EF_SEED, 1)->seed.want,
				 rows[i].asks_both ? 32 : 0);
		assert_int_equal(questions(f, asked), 2);
		seed_lists(f, asked[1], &server, 1);
		seed_silent(f, asked[0]);
		assert_int_equal(effect_one(f, EF_SEED)->seed.want, 32);
		assert_int_equal(questions(f, asked), 1);
		seed_lists(f, asked[0], &server, 1);
		/* One seed's list cannot show that a machine is absent. */
		assert_int_equal(f->node->m.registration.listed_ms == f->now,
				 rows[i].asks_both);
		fixture_free(f);
	}
}

TEST(former_neighbors_that_are_silent_delay_no_other_dial)
{
	struct known_peer known[] = { { number_addr(3), true },
				      { number_addr(4), true } };
	struct addr servers[] = { number_addr(1), number_addr(2) };
	struct node_options o = { .known = known, .known_count = 2 };
	struct fixture *f = node_at(relayed_addr(SELF), 1, o);

	start(f);
	seed_lists(f, (struct question){ 0, ASK_REGISTER }, servers, 2);
	both_dials_succeed(f);
	fixture_free(f);
}

TEST(a_return_to_the_direct_address_is_undone_if_the_seeds_cannot_dial_it)
{
	struct site router = { "router", "n", OUTSIDE, .relayed = true };
	struct node_options o = { .relayed = relayed_addr(SELF) };
	struct fixture *f = node_at(o.relayed, 1, o);
	struct ev_line open = { o.relayed, .direct = host_addr(INSIDE, PORT),
				.learn_address = true };

	start(f);
	seed_lists(f, (struct question){ 0, ASK_REGISTER }, NULL, 0);
	step(f, &(struct event){ .kind = EV_LINE, .line = open });
	for (unsigned host = INSIDE; host <= OUTSIDE; host++) {
		struct effect asked = *effect_one(f, EF_SEED);
		struct addr tried = host_addr(host, PORT);

		assert_true(addr_same_host(&asked.seed.self.addr, &tried));
		answer_as(f, &router, &asked);
	}
	assert_true(addr_equal(&node_self(f->node)->addr, &o.relayed));
	fixture_free(f);
}

TEST(remembered_relayed_neighbors_do_not_end_the_repair)
{
	struct known_peer known[] = { { relayed_addr(1), true },
				      { relayed_addr(2), true } };
	struct node_options o = { .known = known, .known_count = 2 };
	struct fixture *f = node_at(relayed_addr(SELF), 1, o);

	start(f);
	seed_silent(f, (struct question){ 0, ASK_REGISTER });
	both_dials_succeed(f);
	assert_int_equal(links_count(&f->node->n), 2);
	assert_int_equal(backbone_links_counted(&f->node->n), 0);
	fixture_free(f);
}
