/* A roster that reads three real registries, on a virtual clock. */
#include "core/registry/changes.h"
#include "core/registry/registry.h"
#include "core/registry/roster.h"
#include "scarce.h"
#include "test.h"

#define SEEDS 3
#define PEERS 1300
enum { A = 1, B = 2, C = 4, ALL = 7 };

static struct {
	struct registry *seeds[SEEDS];
	uint64_t starts[SEEDS];
	unsigned silent;      /* a set of seeds */
	uint64_t runs[PEERS]; /* that listens at each port; 0: none */
	bool cut_off;         /* no dial gets through */
	struct identity dials[PEERS];
	size_t dial_count, dialed;
	struct roster *roster;
	struct buf events;
	int64_t now_ms;
} w;

static struct identity peer(unsigned port, uint64_t incarnation)
{
	return (struct identity){
		incarnation, { { 127, 0, 0, 1 }, (uint16_t)port, ADDR_V4, 0 }
	};
}

static void note(void *ctx, const struct member_record *m)
{
	buf_fmt(ctx, "%s %u/%u %s;", member_state_name(m->state),
		m->id.addr.port, (unsigned)m->id.incarnation, m->about);
}

static bool dial(void *ctx, const struct identity *id)
{
	(void)ctx;
	w.dials[w.dial_count++] = *id;
	w.dialed++;
	return true;
}

static void restart(unsigned seeds)
{
	struct registry_config c = { .peers_max = PEERS,
				     .period_ms = 60000,
				     .lease_periods = 3 };

	for (unsigned i = 0; i < SEEDS; i++) {
		if ((seeds >> i & 1) == 0)
			continue;
		registry_free(w.seeds[i]);
		w.seeds[i] = registry_new(&c);
		w.starts[i]++;
	}
}

static void enter(unsigned seeds, unsigned port, uint64_t incarnation)
{
	struct identity id = peer(port, incarnation);
	struct hash lease = { 0 };

	w.runs[port] = incarnation;
	for (unsigned i = 0; i < SEEDS; i++)
		if (seeds >> i & 1)
			assert_int_equal(registry_put_about(w.seeds[i], &id,
							    &lease, "n", 0),
					 ERR_OK);
}

/* These seeds get a report and fail to reach the first run at that port. */
static void drop(unsigned seeds, unsigned port)
{
	struct identity id = peer(port, 1);

	for (unsigned i = 0; i < SEEDS; i++) {
		if ((seeds >> i & 1) == 0)
			continue;
		if (registry_verify_begin(w.seeds[i], &id, NULL, 0) == ERR_OK)
			registry_verify_end(w.seeds[i], &id, false, 0);
		else
			registry_note_report(w.seeds[i], &id);
	}
}

static void kill_peer(unsigned seeds, unsigned port)
{
	w.runs[port] = 0;
	drop(seeds, port);
}

/* One question; true if the seed has more to say. */
static bool ask(unsigned i)
{
	static struct member_record room[MEMBERS_MAX];
	struct msg_get_peer_list q = roster_next_request(w.roster, i);
	struct msg_peer_list list = { .count = registry_count(w.seeds[i]),
				      .incarnation = w.starts[i] };
	int64_t pause_ms;

	registry_members(w.seeds[i], &q, room, &list);
	if ((w.silent >> i & 1) == 0 &&
	    roster_on_seed_reply(w.roster, i, &list, w.now_ms, &pause_ms) ==
		    ERR_OK)
		return pause_ms == 0;
	roster_on_seed_failure(w.roster, i);
	return false;
}

static void pass(int64_t ms)
{
	for (; ms > 0; ms -= ROSTER_POLL_MS) {
		w.now_ms += ROSTER_POLL_MS;
		for (unsigned i = 0; i < SEEDS;)
			i += !ask(i);
		roster_tick(w.roster, w.now_ms);
		while (w.dial_count > 0) {
			struct identity id = w.dials[--w.dial_count];
			struct identity found = { w.runs[id.addr.port],
						  id.addr };
			enum roster_outcome o = found.incarnation != 0
							? ROSTER_ANSWERED
							: ROSTER_REFUSED;

			roster_on_dial_result(w.roster, &id,
					      w.cut_off ? ROSTER_SILENT : o,
					      &found);
		}
	}
}

#define AFTER(ms, text, members)                                               \
	do {                                                                   \
		pass(ms);                                                      \
		assert_string_equal(buf_text(&w.events), text);                \
		assert_int_equal(roster_for_each_member(w.roster, NULL, NULL), \
				 members);                                     \
		buf_reset(&w.events);                                          \
	} while (0)
#define NEXT(text, members) AFTER(ROSTER_POLL_MS, text, members)
#define LONG_MS (2 * (int64_t)ROSTER_FORGET_MS)

/* Two peers are there; the roster has not asked yet. */
static int set_up(void **state)
{
	struct roster_host host = { &w.events, note, dial, .salt = 7 };

	(void)state;
	memset(&w, 0, sizeof w);
	w.roster = roster_new(&host);
	restart(ALL);
	enter(A | B, 1, 1);
	enter(B | C, 2, 1);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	for (unsigned i = 0; i < SEEDS; i++)
		registry_free(w.seeds[i]);
	roster_free(w.roster);
	buf_free(&w.events);
	return 0;
}

#define STORY(name) TEST_WITH(name, set_up, tear_down)

STORY(seeds_that_agree_need_no_dial)
{
	struct identity second = peer(2, 1);

	NEXT("", 2);
	enter(A | C, 3, 1);
	NEXT("listed 3/1 n;", 3);
	enter(B, 3, 1);
	kill_peer(ALL, 1);
	NEXT("dead 1/1 n;", 2);
	registry_remove(w.seeds[1], &second);
	NEXT("left 2/1 n;", 1);
	registry_remove(w.seeds[2], &second);
	AFTER(LONG_MS, "", 1);
	assert_int_equal(w.dialed, 0);
}

/* Returns how many changes a new reader gets from seed A at that time. */
static size_t history_at(int64_t minutes)
{
	static struct member_record room[MEMBERS_MAX];
	struct msg_get_peer_list q = { .has_since = true };
	struct msg_peer_list list;

	registry_lapsed(w.seeds[0], minutes * 60000, 0, NULL);
	registry_members(w.seeds[0], &q, room, &list);
	return list.members.n;
}

STORY(a_new_reader_gets_only_the_changes_that_a_seed_may_have_missed)
{
	assert_int_equal(history_at(4), 1);
	kill_peer(A, 2);
	assert_int_equal(history_at(7), 2);
	assert_int_equal(history_at(8), 1);
	NEXT("", 1);
	assert_int_equal(history_at(12), 0);
}

STORY(one_seed_with_the_report_is_enough)
{
	NEXT("", 2);
	kill_peer(A, 1);
	NEXT("dead 1/1 n;", 1);
	kill_peer(A, 2); /* which A does not list */
	NEXT("dead 2/1 n;", 0);
	AFTER(LONG_MS, "", 0);
}

STORY(the_first_list_leaves_out_a_death_that_one_seed_missed)
{
	kill_peer(A, 1);
	kill_peer(C, 2);
	NEXT("", 0);
}

static void ask_only_for(const char *about, unsigned port)
{
	static struct member_record only;
	struct roster_host host = { &w.events, note, dial, .only = &only };

	only.id = peer(port, 0);
	strcpy(only.about, about);
	roster_free(w.roster);
	w.roster = roster_new(&host);
}

STORY(a_narrow_list_has_the_runs_of_one_name_or_address)
{
	ask_only_for("n role=web", 9);
	NEXT("", 2);
	ask_only_for("nn", 9);
	NEXT("", 0);
	ask_only_for("nn", 2);
	NEXT("", 1);
}

STORY(a_narrow_list_has_a_death_that_one_seed_missed)
{
	ask_only_for("office", 2);
	kill_peer(A, 2); /* which A does not list */
	NEXT("", 0);
}

STORY(changes_of_others_cost_a_narrow_list_nothing)
{
	static struct member_record room[MEMBERS_MAX];
	struct msg_get_peer_list q;
	struct msg_peer_list list;

	ask_only_for("office", 1);
	assert_true(ask(1));
	kill_peer(ALL, 2);
	enter(ALL, 3, 1);
	q = roster_next_request(w.roster, 1);
	registry_members(w.seeds[1], &q, room, &list);
	assert_int_equal(list.members.n, 1);
	assert_false(ask(1));
	assert_true(roster_next_request(w.roster, 1).has_since);
}

STORY(a_live_peer_stays_when_one_seed_drops_it)
{
	drop(A, 1);
	NEXT("", 2);
	drop(A | C, 2);
	AFTER(LONG_MS, "", 2);
}

STORY(a_silent_peer_dies_by_a_seeds_check_and_may_return)
{
	NEXT("", 2);
	w.cut_off = true;
	drop(C, 1); /* only a report */
	NEXT("", 2);
	drop(A, 1);
	NEXT("dead 1/1 n;", 1);
	enter(A, 1, 1);
	NEXT("listed 1/1 n;", 2);
}

STORY(restarted_seeds_leave_peers_time_to_register)
{
	NEXT("", 2);
	w.cut_off = true;
	restart(ALL);
	AFTER(ROSTER_GRACE_MS - 1000, "", 2);
	enter(A | C, 1, 1);
	AFTER(2 * (int64_t)ROSTER_RECHECK_MS, "dead 2/1 n;", 1);
}

STORY(a_follower_that_is_cut_off_sees_no_change)
{
	NEXT("", 2);
	w.cut_off = true;
	w.silent = ALL;
	AFTER(LONG_MS, "", 2);
	w.silent = 0;
	AFTER(LONG_MS, "", 2);
}

STORY(a_seed_that_was_silent_does_not_raise_the_dead)
{
	NEXT("", 2);
	w.silent = B;
	enter(A | B, 3, 1);
	NEXT("listed 3/1 n;", 3);
	kill_peer(A, 3);
	NEXT("dead 3/1 n;", 2);
	w.silent = 0;
	AFTER(LONG_MS, "", 2);
}

STORY(lost_changes_are_made_up_for_by_pages)
{
	NEXT("", 2);
	kill_peer(A | B, 1);
	enter(A | B, 3, 1);
	for (unsigned i = 0; i < CHANGES_KEPT; i++)
		drop(ALL, 9);
	NEXT("listed 3/1 n;dead 1/1 n;", 2);
}

STORY(changes_between_pages_are_not_lost)
{
	for (unsigned port = 3; port < 1200; port++)
		enter(A, port, 1);
	assert_true(ask(0));
	kill_peer(A, 3);
	enter(A, 1200, 1); /* takes the place on the first page */
	kill_peer(A, 4);
	NEXT("", 1198);
}

STORY(a_run_dies_before_the_next_one_at_its_address_joins)
{
	NEXT("", 2);
	enter(C, 1, 5);
	NEXT("dead 1/1 n;listed 1/5 n;", 2);
	enter(A, 1, 3); /* its clock was set back */
	NEXT("dead 1/5 n;listed 1/3 n;", 2);
	AFTER(LONG_MS, "", 2);
}

STORY(a_late_answer_does_not_undo_a_leave)
{
	struct identity first = peer(1, 1);

	NEXT("", 2);
	drop(A, 1);
	ask(0);
	roster_tick(w.roster, w.now_ms);
	assert_int_equal(w.dial_count, 1);
	registry_remove(w.seeds[1], &first);
	NEXT("left 1/1 n;", 1);
}

STORY(other_seeds_in_the_configuration_are_no_news)
{
	NEXT("", 2);
	roster_forget_seeds(w.roster);
	enter(A, 3, 1);
	AFTER(LONG_MS, "listed 3/1 n;", 3);
}

STORY(a_list_without_members_is_an_error_and_no_news)
{
	struct identity third = peer(3, 1);
	struct msg_peer_list list = { .count = 1,
				      .peers = { .v = &third.addr, .n = 1 } };
	int64_t pause_ms;

	NEXT("", 2);
	assert_int_equal(
		roster_on_seed_reply(w.roster, 0, &list, w.now_ms, &pause_ms),
		ERR_VERSION);
	NEXT("", 2);
}

STORY(a_lack_of_memory_loses_no_member)
{
	scarce_after(0, true);
	pass(1000);
	assert_compare(scarce_end(), >, 0);
	NEXT("", 2);
}

STORY(pages_that_do_not_advance_are_refused)
{
	struct msg_peer_list list = { .has_members = true,
				      .incarnation = 1,
				      .next = 5 };
	int64_t pause_ms;

	assert_int_equal(roster_on_seed_reply(w.roster, 0, &list, 0, &pause_ms),
			 ERR_SYNTAX);
}
