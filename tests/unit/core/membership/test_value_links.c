/* A daemon finds a neighbor with values, although programs fill the places of
 * its host; and it tells whether a machine runs whose values it awaits. */
#include "node_fixture.h"

#define HOST 2
#define DAEMON_PORT 4000
#define PERIOD_MS 60000

enum kind { PROGRAM, STANDBY, DAEMON };

static struct fixture *node_at(struct addr self, bool values)
{
	struct fixture *f = fixture_new(1);

	node_free(f->node);
	f->node = node_new(&(struct node_options){ .config = &f->config,
						   .self = { 7000, self },
						   .values = values });
	join(f, NULL, 0);
	return f;
}

static struct fixture *direct_daemon(void)
{
	return node_at(number_addr(SELF), true);
}

/* Returns the slot of a new peer on that host, or LINK_NONE if refused. */
static uint8_t ask(struct fixture *f, unsigned host, enum kind kind)
{
	struct msg_peer_request m = { .listed = true,
				      .neighbors = 8,
				      .standby = kind == STANDBY,
				      .values = kind == DAEMON };

	m.id = (struct identity){ 7000,
				  host_addr(host, (uint16_t)(f->conns + 1)) };
	return request_as(f, &m);
}

static unsigned admitted(struct fixture *f, unsigned host, enum kind kind,
			 unsigned requests)
{
	unsigned count = 0;

	while (requests-- > 0) {
		count += ask(f, host, kind) != LINK_NONE;
		assert_int_equal(effect_count(f, EF_UNLINK), 0);
	}
	return count;
}

/* Waits for the next renewal, and answers it with these peers.
 * All other questions get an empty list. Returns the time that has passed. */
static int64_t renew(struct fixture *f, const struct addr *peers, size_t n)
{
	int64_t began_ms = f->now;
	struct question q[CONFIG_SEEDS_MAX];

	for (;;) {
		bool renews;

		assert_true(tick_heard_until(f, EF_SEED, 2 * PERIOD_MS));
		assert_int_equal(questions(f, q), 1);
		renews = f->node->m.registration.round.kind == ROUND_RENEW;
		seed_lists(f, q[0], peers, renews ? n : 0);
		if (renews)
			return f->now - began_ms;
	}
}

/* Answers the dial of the last step, and returns whether a link results. */
static bool accept_dial(struct fixture *f, enum kind kind)
{
	const struct effect *e = effect_one(f, EF_DIAL);
	struct msg_peer_reply r = { .verdict = PEER_ACCEPTED,
				    .id = { 7000, e->dial.to },
				    .neighbors = 8,
				    .values = kind == DAEMON };

	dial_replies(f, e->dial.id, &r);
	return effect_count(f, EF_ADOPT) == 1;
}

/* --- the extra place --- */

TEST(the_first_daemon_of_a_full_host_has_a_place)
{
	struct fixture *f = direct_daemon();
	uint8_t slot;

	assert_int_equal(admitted(f, HOST, PROGRAM, 3), 2);
	slot = ask(f, HOST, DAEMON);
	assert_int_not_equal(slot, LINK_NONE);
	assert_int_equal(admitted(f, HOST, DAEMON, 1), 0);
	link_down(f, slot, DOWN_RESET);
	assert_int_equal(admitted(f, HOST, PROGRAM, 1), 0);
	assert_int_equal(admitted(f, HOST, DAEMON, 2), 1);
	fixture_free(f);
}

TEST(a_host_whose_daemon_is_linked_has_no_extra_place)
{
	struct fixture *f = direct_daemon();

	assert_int_equal(admitted(f, HOST, DAEMON, 1), 1);
	assert_int_equal(admitted(f, HOST, PROGRAM, 2), 1);
	assert_int_equal(admitted(f, HOST, DAEMON, 1), 0);
	fixture_free(f);
}

TEST(a_program_has_no_extra_place_to_give)
{
	struct fixture *f = node_at(number_addr(SELF), false);

	assert_int_equal(admitted(f, HOST, PROGRAM, 2), 2);
	assert_int_equal(admitted(f, HOST, DAEMON, 1), 0);
	fixture_free(f);
}

TEST(two_hosts_cannot_fill_a_daemon_whatever_they_claim)
{
	struct fixture *f = direct_daemon();
	struct msg_peer_request m = { .listed = true };
	struct event ev = { .kind = EV_REQUEST, .request.request = &m };
	struct rng rng;
	unsigned most = 0;

	rng_init(&rng, 1);
	for (uint16_t port = 1; port < 2000; port++) {
		uint8_t slot = (uint8_t)rng_below(&rng, LINK_SLOTS);

		m.id = (struct identity){
			7000, host_addr(1 + (unsigned)rng_below(&rng, 20), port)
		};
		m.standby = rng_below(&rng, 2) == 0;
		m.values = rng_below(&rng, 4) == 0;
		ev.request.from = host_addr(1 + port % 2, port);
		step(f, &ev);
		if (links_count(&f->node->n) > most)
			most = links_count(&f->node->n);
		if (port % 4 == 0)
			link_down(f, slot, DOWN_LOCAL);
	}
	assert_int_equal(most, 10);
	assert_compare(most, <, f->config.overlay.links_max);
	fixture_free(f);
}

TEST(a_rotation_dials_a_full_host_until_its_daemon_is_linked)
{
	struct fixture *f = direct_daemon();
	struct addr a = host_addr(HOST, DAEMON_PORT);

	assert_int_equal(admitted(f, HOST, PROGRAM, 2), 2);
	renew(f, &a, 1);
	assert_false(accept_dial(f, PROGRAM));
	renew(f, &a, 1);
	assert_true(accept_dial(f, DAEMON));
	assert_int_equal(links_count(&f->node->n), 3);
	a.port++;
	renew(f, &a, 1);
	assert_int_equal(effect_count(f, EF_DIAL), 0);
	fixture_free(f);
}

TEST(a_program_on_a_full_host_gains_no_place_by_naming_another)
{
	struct fixture *f = direct_daemon();
	struct addr a = host_addr(HOST, DAEMON_PORT);
	struct msg_peer_reply r = { .verdict = PEER_ACCEPTED,
				    .id = { 7000, host_addr(HOST + 1, 1) } };

	assert_int_equal(admitted(f, HOST, PROGRAM, 2), 2);
	renew(f, &a, 1);
	dial_replies(f, effect_one(f, EF_DIAL)->dial.id, &r);
	assert_int_equal(effect_count(f, EF_ADOPT), 0);
	fixture_free(f);
}

TEST(a_search_for_daemons_dials_a_full_host_but_a_repair_does_not)
{
	struct fixture *f = direct_daemon();
	struct addr a = host_addr(HOST, DAEMON_PORT);
	struct step s = fixture_step(f);
	struct candidate c;

	assert_int_equal(admitted(f, HOST, PROGRAM, 2), 2);
	assert_true(overlay_candidate(&s, &a, NULL));
	assert_false(candidates_draw(&s, DIAL_LINK, &c));
	assert_true(overlay_candidate(&s, &a, NULL));
	assert_true(candidates_draw(&s, DIAL_SEARCH, &c));
	fixture_free(f);
}

TEST(rotations_spare_the_only_link_with_values)
{
	struct fixture *f = direct_daemon();

	for (unsigned host = 1; host < 10; host++) {
		struct addr a = host_addr(host, DAEMON_PORT);

		renew(f, &a, 1);
		assert_true(accept_dial(f, host == 1 ? DAEMON : PROGRAM));
		assert_int_not_equal(links_with_values(&f->node->n), 0);
	}
	assert_int_equal(links_count(&f->node->n), 4);
	fixture_free(f);
}

/* --- early renewals --- */

/* Returns a node whose only neighbors are two programs. */
static struct fixture *beside_programs(struct addr self, bool values)
{
	struct fixture *f = node_at(self, values);
	struct step s = fixture_step(f);

	assert_int_equal(admitted(f, HOST, PROGRAM, 2), 2);
	overlay_fill(&s);
	return f;
}

static void check_usual_period(struct fixture *f)
{
	assert_in_range(renew(f, NULL, 0), PERIOD_MS * 9 / 10,
			PERIOD_MS * 11 / 10);
}

static void check_early_renewals(struct fixture *f)
{
	for (int64_t ms = 1000; ms < PERIOD_MS; ms *= 2)
		assert_int_equal(renew(f, NULL, 0), ms);
	for (unsigned i = 0; i < 5; i++)
		check_usual_period(f);
}

TEST(a_relayed_daemon_without_values_renews_early_and_then_as_usual)
{
	struct fixture *f = beside_programs(relayed_addr(SELF), true);
	uint8_t slot;

	link_down(f, 0, DOWN_LOCAL);
	assert_int_equal(admitted(f, HOST, PROGRAM, 1), 1);
	check_early_renewals(f);

	/* A fleeting link with values does not start them again. */
	link_down(f, ask(f, HOST, DAEMON), DOWN_LOCAL);
	check_usual_period(f);

	slot = ask(f, HOST, DAEMON);
	check_usual_period(f);
	link_down(f, slot, DOWN_LOCAL);
	check_early_renewals(f);
	fixture_free(f);
}

TEST(early_renewals_end_with_a_link_that_has_values)
{
	struct fixture *f = beside_programs(relayed_addr(SELF), true);
	struct addr a = host_addr(HOST, DAEMON_PORT);

	assert_compare(renew(f, &a, 1), <=, 1000);
	assert_true(accept_dial(f, DAEMON));
	check_usual_period(f);
	fixture_free(f);
}

TEST(programs_direct_daemons_and_lone_ones_keep_their_period)
{
	struct fixture *v[] = { beside_programs(relayed_addr(SELF), false),
				beside_programs(number_addr(SELF), true),
				node_at(relayed_addr(SELF), true) };

	EACH_ROW (i, v) {
		assert_compare(renew(v[i], NULL, 0), >, PERIOD_MS / 2);
		fixture_free(v[i]);
	}
}

/* --- the machine that an incomplete table awaits --- */

static void remember(struct fixture *f, struct identity id)
{
	struct member_record m = { .id = id, .about = "web" };

	step(f, &(struct event){ .kind = EV_SEED,
				 .seed.machines =
					 &(struct member_list){ &m, 1 } });
}

/* Checks the reason for which a get fails. */
static void check_reason(const struct fixture *f, const char *text,
			 bool advises_forget)
{
	struct value_setting setting = { .age_ms = PERIOD_MS };
	struct value_outlook o = node_value_outlook(f->node, &setting);
	struct value_result r;

	assert_true(value_judge_read(&o, VALUE_GET, false, true, &r));
	assert_int_equal(r.status, VALUE_UNKNOWN);
	assert_contains(r.reason, text);
	assert_int_equal(strstr(r.reason, "forget") != NULL, advises_forget);
}

TEST(a_machine_is_absent_only_if_the_latest_lists_lack_it)
{
	struct fixture *f = beside_programs(number_addr(SELF), true);
	struct identity web = { 7000, host_addr(HOST, DAEMON_PORT) };
	struct identity old = web;

	remember(f, web);
	renew(f, &web.addr, 1);
	check_reason(f, "web is a live member", false);
	dial_fails(f, effect_one(f, EF_DIAL)->dial.id, DIAL_FAILED);
	renew(f, NULL, 0);
	check_reason(f, "web is absent", true);

	/* It starts at another address, of which one seed has not heard. */
	web = (struct identity){ 8000, host_addr(HOST, DAEMON_PORT + 1) };
	remember(f, web);
	remember(f, old);
	renew(f, &web.addr, 1);
	check_reason(f, "web is a live member", false);
	fixture_free(f);
}

TEST(a_linked_machine_is_live_even_if_no_seed_lists_it)
{
	struct fixture *f = beside_programs(number_addr(SELF), true);

	f->node->n.links[0].values = true;
	remember(f, f->node->n.links[0].info.id);
	check_reason(f, "web is a live member", false);
	fixture_free(f);
}

TEST(a_program_at_the_address_of_a_machine_leaves_it_absent)
{
	struct fixture *f = beside_programs(number_addr(SELF), true);
	struct identity program = f->node->n.links[0].info.id;

	remember(f, program);
	renew(f, &program.addr, 1);
	check_reason(f, "web is absent", true);
	fixture_free(f);
}

/* Answers the only question of the last step with n of the seed's `count`
 * peers. None of them is worth a dial. */
static void list_some(struct fixture *f, size_t n, uint64_t count,
		      bool incomplete)
{
	const struct effect *e = effect_one(f, EF_SEED);
	struct addr peers[] = { f->node->n.links[0].info.id.addr,
				f->node->n.links[1].info.id.addr };
	struct msg_peer_list list = { .count = count,
				      .peers = { peers, n },
				      .reachable = true,
				      .period_ms = PERIOD_MS,
				      .incomplete = incomplete };

	step(f, &(struct event){ .kind = EV_SEED,
				 .seed = { .seed = e->seed.seed,
					   .question = e->seed.question,
					   .answered = true,
					   .list = &list } });
}

/* Returns a daemon that has enough links, awaits web, and has just asked for a
 * sample of one peer. */
static struct fixture *renewing_daemon(bool has_reader)
{
	struct fixture *f = beside_programs(number_addr(SELF), true);

	assert_int_equal(admitted(f, HOST + 1, PROGRAM, 2), 2);
	renew(f, NULL, 0);
	f->config.overlay.sample = 1;
	remember(f, (struct identity){ 7000, host_addr(HOST, DAEMON_PORT) });
	if (has_reader)
		step_kind(f, EV_READ);
	assert_true(tick_heard_until(f, EF_SEED, 2 * PERIOD_MS));
	return f;
}

TEST(a_full_sample_proves_no_absence)
{
	struct fixture *f = renewing_daemon(false);

	list_some(f, 1, 2, false);
	assert_int_equal(effect_count(f, EF_SEED), 0);
	check_reason(f, "no link has brought those of web", false);
	fixture_free(f);
}

TEST(a_silent_seed_proves_no_absence)
{
	struct fixture *f = renewing_daemon(false);
	struct question q[CONFIG_SEEDS_MAX];

	list_some(f, 1, 2, false);
	assert_true(tick_heard_until(f, EF_SEED, 2 * PERIOD_MS));
	assert_int_equal(questions(f, q), 1);
	seed_silent(f, q[0]);
	check_reason(f, "no link has brought those of web", false);
	fixture_free(f);
}

TEST(a_renewal_that_asks_for_no_peers_proves_no_absence)
{
	struct fixture *f = renewing_daemon(false);

	list_some(f, 1, 2, false);
	assert_true(tick_heard_until(f, EF_SEED, 2 * PERIOD_MS));
	f->node->m.registration.round.terse = true;
	list_some(f, 0, 2, false);
	check_reason(f, "no link has brought those of web", false);
	fixture_free(f);
}

TEST(a_recovering_seed_proves_no_absence)
{
	struct fixture *f = renewing_daemon(true);

	list_some(f, 0, 1, true);
	check_reason(f, "no link has brought those of web", false);
	fixture_free(f);
}

TEST(after_a_read_the_whole_list_follows_a_full_sample)
{
	struct fixture *f = renewing_daemon(true);

	list_some(f, 1, 2, false);
	check_reason(f, "no link has brought those of web", false);
	assert_int_equal(effect_one(f, EF_SEED)->seed.question, ASK_LIST);
	assert_int_equal(effect_one(f, EF_SEED)->seed.want, WANT_LIST_MAX);
	list_some(f, 2, 2, false);
	check_reason(f, "web is absent", true);
	fixture_free(f);
}

TEST(no_whole_list_is_asked_for_in_vain)
{
	struct fixture *f = renewing_daemon(true);

	list_some(f, 1, WANT_LIST_MAX + 1, false);
	assert_int_equal(effect_count(f, EF_SEED), 0);
	fixture_free(f);

	f = renewing_daemon(true);
	f->node->x->table.complete = true;
	list_some(f, 1, 2, false);
	assert_int_equal(effect_count(f, EF_SEED), 0);
	fixture_free(f);
}

TEST(a_waiting_read_refreshes_only_old_lists)
{
	struct fixture *f = beside_programs(relayed_addr(SELF), false);

	renew(f, NULL, 0);
	step_kind(f, EV_READ);
	assert_false(tick_heard_until(f, EF_SEED, 5000));
	step_kind(f, EV_READ);
	assert_int_equal(renew(f, NULL, 0), 0);
	fixture_free(f);
}

/* Reads once a second for that long, and returns the number of renewals. */
static unsigned poll_reads(struct fixture *f, int64_t ms)
{
	unsigned renewals = 0;

	for (int64_t end_ms = f->now + ms; f->now < end_ms;) {
		step_kind(f, EV_READ);
		if (!tick_heard_until(f, EF_SEED, 1000))
			continue;
		list_some(f, 1, 1, false);
		renewals++;
	}
	return renewals;
}

TEST(steady_reads_renew_less_often_until_they_pause)
{
	struct fixture *f = beside_programs(relayed_addr(SELF), false);

	renew(f, NULL, 0);
	assert_in_range(poll_reads(f, 160000), 10, 13);
	renew(f, NULL, 0);
	renew(f, NULL, 0);
	assert_in_range(poll_reads(f, 10000), 2, 3);
	fixture_free(f);
}
