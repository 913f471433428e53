/* One daemon, and neighbors whose frames the test writes (R25). */
#include "core/values/exchange.h"

#include "records.h"
#include "value_neighbors.h"

#define LARGE 60000
#define RETRY_MS 1000

static struct fixture *f;
static uint64_t frames[LINK_SLOTS]; /* the last number that each has sent */

static int setup(void **state)
{
	(void)state;
	f = fixture_new(1);
	f->values = true;
	f->config.store.values_max = 128 * 1024;
	fixture_relink(f, 0);
	memset(frames, 0, sizeof frames);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	fixture_free(f);
	return 0;
}

#define EXCHANGE_TEST(name) TEST_WITH(name, setup, teardown)

static struct value_table *table(void)
{
	return node_values(f->node);
}

static struct value_outlook outlook(void)
{
	return node_value_outlook(f->node,
				  &(struct value_setting){ .age_ms = 5000 });
}

static void link_daemon(uint8_t slot, const char *key, bool require_signed)
{
	struct msg_peer_request m = daemon_request(slot);

	m.require_signed = require_signed;
	step(f, &(struct event){ .kind = EV_REQUEST,
				 .request = { .conn = ++f->conns,
					      .from = m.id.addr,
					      .request = &m,
					      .key = key } });
	assert_int_equal(said_to(f, slot, MSG_SUMS, 0)->sums.round, 1);
}

static void hear_sums(uint8_t slot, struct msg_sums sums)
{
	hear_daemon_sums(f, slot, sums);
	list_no_ids(f, slot);
}

static void hear_values(uint8_t slot, struct msg_values values)
{
	values.number = ++frames[slot];
	hear(f, slot,
	     &(struct message){ .type = MSG_VALUES, .values = values });
}

static void hear_record(uint8_t slot, const char *key, uint64_t version,
			size_t size)
{
	struct buf b = { 0 };

	add_record(&b, key, version, size);
	hear_values(slot, (struct msg_values){ .records = bytes_of(&b) });
	buf_free(&b);
}

/* Links a daemon with an empty table, which has not answered yet. */
static void meet(uint8_t slot, bool complete)
{
	link_daemon(slot, NULL, false);
	hear_sums(slot, (struct msg_sums){ .round = 1, .complete = complete });
}

static void answer(uint8_t slot, uint64_t round)
{
	hear_values(slot, (struct msg_values){ .round = round });
	list_no_ids(f, slot);
}

static void put(const char *key, size_t size)
{
	assert_int_equal(merge_record(table(), key, 1, size, TABLE_UNLIMITED),
			 ERR_OK);
	table()->written = ++table()->serial;
	step_kind(f, EV_VALUES);
}

static const struct msg_values *sent(uint8_t slot)
{
	const struct message *m = said_to(f, slot, MSG_VALUES, 0);

	return m != NULL ? &m->values : NULL;
}

static bool is_acknowledged(uint8_t slot, uint64_t serial)
{
	hear_values(slot, (struct msg_values){ .serial = serial });
	return sent(slot) != NULL && sent(slot)->taken == serial;
}

static void wait_ms(int64_t ms)
{
	(void)tick_heard_until(f, EF_LEAVE, ms);
}

EXCHANGE_TEST(keeps_values_from_a_peer_without_them)
{
	uint8_t slot = link_up(f, 0);

	assert_false(effect_one(f, EF_VERDICT)->say.peer_reply.values);
	assert_null(said(f, MSG_SUMS));
	put("a", 1);
	hear_sums(slot, (struct msg_sums){ .round = 1 });
	assert_null(sent(slot));
	hear_record(slot, "b", 1, 1);
	assert_int_equal(stats(f).rejected, 2);
	assert_int_equal(table()->live, 1);
	assert_int_not_equal(outlook().company, VALUES_SHARED);
}

EXCHANGE_TEST(passes_on_a_winning_record_but_not_back)
{
	meet(0, false);
	meet(1, false);
	hear_record(0, "a", 2, 1);
	assert_null(sent(0));
	assert_int_equal(first_record(sent(1)->records).version, 2);
	hear_record(1, "a", 1, 1);
	assert_null(said(f, MSG_VALUES));
}

EXCHANGE_TEST(sends_the_next_part_when_the_link_has_drained)
{
	put("a", LARGE);
	put("b", LARGE);
	put("c", LARGE);
	meet(0, false);
	assert_int_equal(sent(0)->round, 0);
	assert_int_equal(sent(0)->serial, 0);
	assert_int_equal(effect_one(f, EF_WATCH)->link, 0);
	put("d", 1);
	assert_null(sent(0));
	link_event(f, 0, EV_DRAINED);
	assert_text(first_record(sent(0)->records).key, "c");
	assert_int_equal(sent(0)->round, 1);
	assert_int_equal(sent(0)->serial, table()->serial);
}

EXCHANGE_TEST(takes_no_acknowledgement_of_what_was_not_written)
{
	uint64_t serial;

	meet(0, false);
	put("a", 1);
	serial = sent(0)->serial;
	hear_values(0, (struct msg_values){ .taken = serial + 1 });
	assert_int_equal(outlook().taken, 0);
	hear_values(0, (struct msg_values){ .taken = serial });
	assert_int_equal(outlook().taken, table()->written);
}

EXCHANGE_TEST(asks_again_after_a_lost_frame)
{
	meet(0, true);
	frames[0]++;
	answer(0, 1);
	assert_false(is_acknowledged(0, 5));
	assert_int_not_equal(outlook().table, TABLE_COMPLETE);
	assert_true(wait_said(f, MSG_SUMS, RETRY_MS));
	answer(0, 1); /* of the earlier round */
	assert_false(is_acknowledged(0, 5));
	answer(0, 2);
	assert_true(is_acknowledged(0, 5));
	assert_int_equal(outlook().table, TABLE_COMPLETE);
}

EXCHANGE_TEST(starts_again_after_an_overflow)
{
	meet(0, false);
	put("a", 1);
	link_event(f, 0, EV_FULL);
	put("b", 1);
	assert_null(sent(0));
	link_event(f, 0, EV_DRAINED);
	assert_true(said_to(f, 0, MSG_SUMS, 0)->sums.again);
	assert_null(sent(0));
	hear_daemon_sums(f, 0, (struct msg_sums){ .round = 2, .again = true });
	assert_false(said_to(f, 0, MSG_SUMS, 0)->sums.again);
	list_no_ids(f, 0);
	assert_text(first_record(sent(0)->records).key, "a");
	assert_int_equal(sent(0)->serial, table()->serial);
}

EXCHANGE_TEST(asks_again_once_a_full_table_has_room)
{
	meet(0, true);
	answer(0, 1);
	for (char key[] = "a"; *key <= 'e'; ++*key)
		hear_record(0, key, 1, LARGE);
	assert_int_equal(table()->live, 4);
	assert_int_equal(outlook().table, TABLE_REFUSING);
	assert_false(is_acknowledged(0, 5));
	assert_false(wait_said(f, MSG_SUMS, 3 * RETRY_MS));
	hear_record(0, "a", 2, DELETED);
	assert_true(wait_said(f, MSG_SUMS, RETRY_MS));
	assert_int_equal(outlook().table, TABLE_REFUSED);
	hear_record(0, "e", 1, LARGE);
	answer(0, 2);
	assert_int_equal(outlook().table, TABLE_COMPLETE);
	answer(0, 3); /* the Sums that tell the neighbor of that */
	assert_true(is_acknowledged(0, 5));
}

/* Makes three machines known, so that one neighbor is not all of them. */
static void hear_machines(uint8_t slot)
{
	hear_record(slot, "$a", 1, 1);
	hear_record(slot, "$b", 1, 1);
	hear_record(slot, "$c", 1, 1);
}

EXCHANGE_TEST(a_new_neighbor_does_not_complete_a_table_that_has_refused)
{
	table_note_refusal(table());
	meet(0, false);
	hear_machines(0);
	answer(0, 1);
	wait_ms(3 * RETRY_MS);
	assert_int_equal(outlook().table, TABLE_REFUSED);
	link_daemon(1, NULL, false);
	assert_true(said_to(f, 1, MSG_SUMS, 0)->sums.refused);
	hear_sums(1, (struct msg_sums){ .round = 1, .complete = true });
	hear_values(1, (struct msg_values){ .round = 1 });
	assert_int_equal(outlook().table, TABLE_COMPLETE);
	assert_true(said_to(f, 0, MSG_SUMS, 0)->sums.complete);
}

EXCHANGE_TEST(a_neighbor_that_has_refused_does_not_complete_a_new_table)
{
	link_daemon(0, NULL, false);
	hear_sums(0, (struct msg_sums){ .round = 1, .refused = true });
	hear_machines(0);
	answer(0, 1);
	wait_ms(3 * RETRY_MS);
	assert_int_equal(outlook().table, TABLE_INCOMPLETE);
}

static void hear_refusal(uint64_t round)
{
	hear_sums(0, (struct msg_sums){ round, .refused = true });
}

EXCHANGE_TEST(tables_that_have_both_refused_are_complete_once_there_is_room)
{
	table_note_refusal(table());
	link_daemon(0, NULL, false);
	hear_refusal(1);
	hear_machines(0);
	for (char key[] = "a"; *key <= 'd'; ++*key)
		hear_record(0, key, 1, LARGE);
	answer(0, 1);
	wait_ms(3 * RETRY_MS);
	assert_int_equal(outlook().table, TABLE_REFUSED);
	f->config.store.values_max *= 2;
	wait_ms(2 * RETRY_MS);
	assert_int_equal(outlook().table, TABLE_COMPLETE);
}

EXCHANGE_TEST(a_neighbor_that_is_still_full_does_not_complete_such_a_table)
{
	table_note_refusal(table());
	link_daemon(0, NULL, false);
	hear_sums(0, (struct msg_sums){ 1, .refused = true, .full = true });
	hear_machines(0);
	answer(0, 1);
	wait_ms(3 * RETRY_MS);
	assert_int_equal(outlook().table, TABLE_REFUSED);
	hear_refusal(2);
	wait_ms(3 * RETRY_MS);
	assert_int_equal(outlook().table, TABLE_COMPLETE);
}

EXCHANGE_TEST(tells_its_neighbors_once_that_it_has_room_again)
{
	for (char key[] = "a"; *key <= 'd'; ++*key)
		put(key, LARGE);
	table_note_refusal(table());
	link_daemon(0, NULL, false);
	assert_true(said_to(f, 0, MSG_SUMS, 0)->sums.full);
	hear_sums(0, (struct msg_sums){ 1, .refused = true, .full = true });
	hear_machines(0);
	answer(0, 1);
	assert_false(wait_said(f, MSG_SUMS, 3 * RETRY_MS));
	hear_record(0, "a", 2, DELETED);
	assert_true(wait_said(f, MSG_SUMS, 2 * RETRY_MS));
	assert_false(said_to(f, 0, MSG_SUMS, 0)->sums.full);
	answer(0, 2);
	assert_false(wait_said(f, MSG_SUMS, 3 * RETRY_MS));
}

EXCHANGE_TEST(tells_a_refusal_also_to_the_neighbors_that_did_not_cause_it)
{
	meet(0, false);
	answer(0, 1);
	meet(1, false);
	for (char key[] = "a"; *key <= 'e'; ++*key)
		hear_record(1, key, 1, LARGE);
	hear_bye(f, 1);
	hear_record(0, "a", 2, DELETED);
	assert_true(wait_said(f, MSG_SUMS, 2 * RETRY_MS));
	assert_true(said_to(f, 0, MSG_SUMS, 0)->sums.refused);
}

EXCHANGE_TEST(answers_repeated_refusals_after_a_pause_that_doubles)
{
	int64_t pause_ms = 4000;

	link_daemon(0, NULL, false);
	hear_refusal(1);
	for (uint64_t round = 2; round < 14; round++) {
		int64_t start_ms = f->now;

		hear_refusal(round);
		assert_null(sent(0));
		assert_true(wait_said(f, MSG_VALUES, pause_ms));
		assert_int_equal(sent(0)->round, round);
		assert_int_equal(f->now - start_ms, pause_ms);
		pause_ms = pause_ms < 1800000 ? 2 * pause_ms : 3600000;
	}
	hear_sums(0, (struct msg_sums){ .round = 14 });
	assert_int_equal(sent(0)->round, 14);
	hear_refusal(15);
	assert_int_equal(sent(0)->round, 15);
}

EXCHANGE_TEST(skips_that_pause_for_again_and_after_an_overflow)
{
	link_daemon(0, NULL, false);
	hear_refusal(1);
	hear_sums(0, (struct msg_sums){ 2, .again = true, .refused = true });
	assert_non_null(sent(0));
	link_event(f, 0, EV_FULL);
	link_event(f, 0, EV_DRAINED);
	hear_refusal(3);
	assert_non_null(sent(0));
}

EXCHANGE_TEST(sends_changes_without_offers_during_that_pause)
{
	link_daemon(0, NULL, false);
	hear_refusal(1);
	put("offered", 5000);
	assert_non_null(said(f, MSG_OFFER));
	hear_refusal(2);
	assert_text(first_record(sent(0)->records).key, "offered");
	put("later", 5000);
	assert_text(first_record(sent(0)->records).key, "later");
	assert_int_equal(sent(0)->round, 0);
}

/* Refuses a record, makes room by a deletion, and returns the next Sums. */
static struct msg_sums refuse_and_ask(uint64_t round)
{
	hear_record(0, "a", 2 * round, LARGE);
	hear_record(0, "e", 1, LARGE);
	answer(0, round);
	hear_record(0, "a", 2 * round + 1, DELETED);
	assert_true(wait_said(f, MSG_SUMS, 2 * RETRY_MS));
	return said_to(f, 0, MSG_SUMS, 0)->sums;
}

/* Leaves a table that waits for a neighbor's pause. */
static void enter_pause(void)
{
	meet(0, true);
	for (char key[] = "b"; *key <= 'd'; ++*key)
		hear_record(0, key, 1, LARGE);
	assert_true(refuse_and_ask(1).again);
	assert_false(refuse_and_ask(2).again);
	while (f->node->x->links[0].answers != 0)
		link_event(f, 0, EV_DRAINED);
}

EXCHANGE_TEST(sends_its_writes_while_it_waits_for_that_pause)
{
	enter_pause();
	put("own", 1);
	assert_non_null(sent(0));
	assert_text(first_record(sent(0)->records).key, "own");
}

EXCHANGE_TEST(ends_that_pause_once_when_its_limit_is_raised)
{
	enter_pause();
	assert_false(wait_said(f, MSG_SUMS, 3 * RETRY_MS));
	f->config.store.values_max *= 2;
	assert_true(wait_said(f, MSG_SUMS, RETRY_MS));
	assert_true(said_to(f, 0, MSG_SUMS, 0)->sums.again);
	assert_false(wait_said(f, MSG_SUMS, 3 * RETRY_MS));
}

EXCHANGE_TEST(answers_at_once_the_sums_that_it_has_requested)
{
	link_daemon(0, NULL, false);
	hear_refusal(1);
	frames[0]++;
	table_note_refusal(table());
	answer(0, 1);
	assert_true(wait_said(f, MSG_SUMS, RETRY_MS));
	hear_refusal(2);
	assert_non_null(sent(0));
	assert_int_equal(sent(0)->round, 2);
}

EXCHANGE_TEST(is_complete_again_once_the_same_link_has_sent_what_was_refused)
{
	meet(0, false);
	hear_machines(0);
	answer(0, 1);
	for (char key[] = "a"; *key <= 'e'; ++*key)
		hear_record(0, key, 1, LARGE);
	f->config.store.values_max *= 2;
	assert_true(wait_said(f, MSG_SUMS, 2 * RETRY_MS));
	hear_record(0, "e", 1, LARGE);
	answer(0, 2);
	wait_ms(2 * RETRY_MS);
	assert_int_equal(outlook().table, TABLE_COMPLETE);
}

EXCHANGE_TEST(takes_values_only_from_a_proved_neighbor_if_required)
{
	f->config.security.require_signed = true;
	meet(0, true);
	hear_record(0, "a", 1, 1);
	answer(0, 1);
	assert_false(is_acknowledged(0, 5));
	wait_ms(3 * RETRY_MS);
	assert_int_equal(table()->live, 0);
	assert_int_not_equal(outlook().company, VALUES_SHARED);
	assert_int_not_equal(outlook().table, TABLE_COMPLETE);
	link_daemon(1, KEY_A, false);
	hear_record(1, "a", 1, 1);
	assert_text(first_record(sent(0)->records).key, "a");
}

EXCHANGE_TEST(sends_nothing_to_a_neighbor_that_would_refuse_it)
{
	link_daemon(0, NULL, true);
	assert_true(said_to(f, 0, MSG_SUMS, 0)->sums.mute);
	hear_sums(0, (struct msg_sums){ .round = 1 });
	put("a", 1);
	assert_null(sent(0));
	assert_int_not_equal(outlook().company, VALUES_SHARED);
}

EXCHANGE_TEST(neither_awaits_nor_counts_a_neighbor_that_does_not_sign)
{
	f->config.security.require_signed = true;
	link_daemon(0, KEY_A, false);
	hear_sums(0, (struct msg_sums){ .round = 1, .mute = true });
	wait_ms(3 * RETRY_MS);
	assert_int_equal(outlook().exchange, EXCHANGE_NONE);
	assert_int_equal(outlook().table, TABLE_INCOMPLETE);
	link_daemon(1, KEY_B, false);
	hear_sums(1, (struct msg_sums){ .round = 1 });
	answer(1, 1);
	wait_ms(RETRY_MS);
	assert_int_equal(outlook().exchange, EXCHANGE_DONE);
	assert_int_equal(outlook().table, TABLE_COMPLETE);
}

EXCHANGE_TEST(is_informed_when_the_last_awaited_neighbor_leaves)
{
	meet(0, false);
	meet(1, false);
	answer(0, 1);
	assert_int_not_equal(outlook().exchange, EXCHANGE_DONE);
	link_down(f, 1, DOWN_RESET);
	wait_ms(RETRY_MS);
	assert_int_equal(outlook().exchange, EXCHANGE_DONE);
}

static enum exchange_state state_in(struct value_setting setting)
{
	return exchange_outlook(
		       &(struct step){ .n = &f->node->n, .x = f->node->x },
		       &setting)
		.exchange;
}

EXCHANGE_TEST(awaits_a_first_link_longer_only_if_the_network_answers)
{
	static const struct {
		struct value_setting setting;
		enum exchange_state state;
	} rows[] = {
		{ { .age_ms = 999 }, EXCHANGE_STARTING },
		{ { .age_ms = 1000 }, EXCHANGE_NONE },
		{ { .age_ms = 2999, .joining = true }, EXCHANGE_STARTING },
		{ { .age_ms = 3000, .joining = true, .seeking = true },
		  EXCHANGE_NONE },
		{ { .age_ms = 1000, .answered = true }, EXCHANGE_NONE },
		{ { .age_ms = 4500, .joining = true, .answered = true },
		  EXCHANGE_JOINING },
		{ { .age_ms = 5000, .seeking = true, .rtt_ms = 80 },
		  EXCHANGE_JOINING },
		{ { .age_ms = 5000, .answered = true, .rtt_ms = 80 },
		  EXCHANGE_NONE },
		{ { .age_ms = 5000, .rtt_ms = 650 }, EXCHANGE_JOINING },
		{ { .age_ms = 5000, .rtt_ms = 650, .company = VALUES_ALONE },
		  EXCHANGE_NONE },
		{ { .age_ms = 30000,
		    .seeking = true,
		    .answered = true,
		    .rtt_ms = 650 },
		  EXCHANGE_JOINING },
		{ { .age_ms = 40000,
		    .seeking = true,
		    .answered = true,
		    .rtt_ms = 650 },
		  EXCHANGE_NONE },
	};

	EACH_ROW (i, rows)
		assert_int_equal(state_in(rows[i].setting), rows[i].state);
}

EXCHANGE_TEST(a_relayed_neighbor_does_not_end_the_wait_for_the_first_dials)
{
	struct value_setting dialing = { .age_ms = 2000, .joining = true };

	meet(0, true);
	f->node->n.links[0].info.id.addr = addr_relayed((uint8_t[16]){ 1 }, 1);
	assert_int_equal(outlook().exchange, EXCHANGE_JOINING);
	answer(0, 1);
	assert_int_equal(outlook().exchange, EXCHANGE_DONE);
	assert_int_equal(state_in(dialing), EXCHANGE_JOINING);
	meet(1, true);
	assert_int_equal(state_in((struct value_setting){ .age_ms = 2000 }),
			 EXCHANGE_JOINING);
	answer(1, 1);
	assert_int_equal(state_in(dialing), EXCHANGE_DONE);
}

EXCHANGE_TEST(is_complete_with_the_answer_of_a_complete_neighbor)
{
	meet(0, false);
	meet(1, true);
	answer(0, 1);
	hear_record(1, "a", 1, 1);
	assert_int_not_equal(outlook().table, TABLE_COMPLETE);
	answer(1, 1);
	assert_int_equal(outlook().table, TABLE_COMPLETE);
	link_daemon(2, NULL, false);
	assert_true(said_to(f, 2, MSG_SUMS, 0)->sums.complete);
}

EXCHANGE_TEST(is_complete_in_a_new_network_when_all_have_answered)
{
	wait_ms(3 * RETRY_MS);
	meet(0, false);
	meet(1, false);
	answer(0, 1);
	wait_ms(3 * RETRY_MS);
	answer(1, 1);
	wait_ms(RETRY_MS - 1);
	assert_int_not_equal(outlook().table, TABLE_COMPLETE);
	wait_ms(1);
	assert_int_equal(outlook().table, TABLE_COMPLETE);
}

EXCHANGE_TEST(stays_incomplete_while_a_member_may_be_unheard)
{
	meet(0, false);
	answer(0, 1);
	f->node->m.overlay.doubt_ms = f->now + 3 * RETRY_MS;
	wait_ms(2 * RETRY_MS);
	assert_int_not_equal(outlook().table, TABLE_COMPLETE);
	wait_ms(2 * RETRY_MS);
	assert_int_equal(outlook().table, TABLE_COMPLETE);
}

/* Has neighbor 0 send five new keys a second. Returns whether it got Sums. */
static bool write_steadily(int seconds, size_t size)
{
	bool asked = false;
	char key[32];

	for (int i = 0; i < 5 * seconds; i++) {
		snprintf(key, sizeof key, "k%u", (unsigned)frames[0]);
		hear_record(0, key, 1, size);
		asked |= wait_said(f, MSG_SUMS, 200);
	}
	return asked;
}

EXCHANGE_TEST(steady_writes_do_not_postpone_a_repair)
{
	meet(0, true);
	answer(0, 1);
	assert_false(write_steadily(2, LARGE));
	f->config.store.values_max *= 100;
	assert_true(write_steadily(1, 1));
}

EXCHANGE_TEST(a_relayed_table_postpones_completion_but_steady_writes_do_not)
{
	f->config.store.values_max *= 100;
	meet(0, false);
	answer(0, 1);
	write_steadily(10, LARGE);
	write_steadily(4, 1);
	assert_int_equal(outlook().table, TABLE_INCOMPLETE);
	write_steadily(1, 1);
	assert_int_equal(outlook().table, TABLE_COMPLETE);
}

EXCHANGE_TEST(relayed_deletions_postpone_completion)
{
	f->config.store.values_max *= 100;
	meet(0, false);
	answer(0, 1);
	for (unsigned i = 0, n = 0; i < 20; i++) {
		struct buf b = { 0 };
		char key[64];

		while (b.len < LARGE) {
			snprintf(key, sizeof key, "k%050u", n++);
			add_record(&b, key, 1, DELETED);
		}
		hear_values(0, (struct msg_values){ .records = bytes_of(&b) });
		buf_free(&b);
		wait_ms(500);
	}
	assert_int_equal(outlook().table, TABLE_INCOMPLETE);
}

EXCHANGE_TEST(a_large_value_that_comes_and_goes_does_not_postpone_completion)
{
	meet(0, false);
	answer(0, 1);
	for (unsigned i = 1; i < 20; i++) {
		hear_record(0, "job", i, i % 2 ? LARGE : DELETED);
		wait_ms(500);
	}
	assert_int_equal(outlook().table, TABLE_COMPLETE);
}

EXCHANGE_TEST(a_frozen_neighbor_delays_no_acknowledgement)
{
	meet(0, false);
	meet(1, false);
	put("a", 1);
	hear_values(1, (struct msg_values){ .taken = sent(1)->serial });
	assert_int_equal(outlook().taken, table()->written);
}

/* --- the daemon's own record (R26), and a Look for a record --- */

static void configure_machine(const char *name, const char *state_dir)
{
	strcpy(f->config.peer.about.name, name);
	strcpy(f->config.peer.state_dir, state_dir);
}

EXCHANGE_TEST(enrolls_after_the_first_exchange_which_may_bring_its_record)
{
	configure_machine("web", "state");
	meet(0, true);
	hear_record(0, "$web", SEQ_MAX - 9, 1);
	assert_null(sent(0));
	answer(0, 1);
	assert_text(first_record(sent(0)->records).key, "$web");
	assert_int_equal(first_record(sent(0)->records).version, SEQ_MAX - 8);
	hear_record(0, "$web", SEQ_MAX - 5, DELETED);
	assert_int_equal(first_record(sent(0)->records).version, SEQ_MAX - 4);
}

EXCHANGE_TEST(enrolls_only_after_the_test_of_its_address)
{
	meet(0, true);
	answer(0, 1);
	wait_ms(5000);
	configure_machine("web", "state");
	f->node->n.tests_address = true;
	step_kind(f, EV_VALUES);
	wait_ms(3000);
	assert_int_equal(table()->machines, 0);
	f->node->n.tests_address = false;
	wait_ms(RETRY_MS);
	assert_int_equal(table()->machines, 1);
}

EXCHANGE_TEST(enrolls_only_with_a_name_and_a_state_dir)
{
	configure_machine("web", "");
	meet(0, true);
	answer(0, 1);
	configure_machine("", "state");
	step_kind(f, EV_VALUES);
	assert_int_equal(table()->bytes, 0);
	configure_machine("web", "state");
	step_kind(f, EV_VALUES);
	assert_int_equal(table()->machines, 1);
}

EXCHANGE_TEST(confirms_the_stamp_of_a_record_that_it_has)
{
	struct msg_look m = { .names_value = true, .key = text_of("a") };
	struct buf record = { 0 }, stamp = { 0 };
	struct addr peers[LINK_SLOTS];
	struct msg_view view;
	struct record r;

	add_record(&record, "a", 5, LARGE);
	r = first_record(bytes_of(&record));
	record_add_stamp(&stamp, &r);
	r = first_record(bytes_of(&stamp));
	assert_int_equal(r.data.n, 2 * sizeof m.id);
	memcpy(&m.id, r.data.at, sizeof m.id);
	m.version = r.version;
	meet(0, false);
	for (uint64_t version = 4; version <= 6; version++) {
		hear_record(0, "a", version, LARGE);
		node_view(f->node, f->now, &m, peers, &view);
		assert_true(view.says_value);
		assert_int_equal(view.has_value, version >= 5);
	}
	buf_free(&record);
	buf_free(&stamp);
}

/* --- a failing disk --- */

static void report_disk(bool fails, uint64_t saved)
{
	step(f, &(struct event){ .kind = EV_VALUES_DISK,
				 .values_disk = { fails, saved } });
}

EXCHANGE_TEST(asks_again_for_a_neighbors_disk_when_its_own_fails)
{
	struct value_setting failing = { .disk = DISK_FAILING, .age_ms = 5000 };
	uint64_t before, again;

	meet(0, true);
	answer(0, 1);
	put("a", 1);
	assert_false(sent(0)->save);
	before = sent(0)->serial;
	hear_values(0, (struct msg_values){ .taken = before });
	assert_int_equal(node_value_outlook(f->node, &failing).taken, 0);
	report_disk(true, 0);
	assert_true(sent(0)->save);
	again = sent(0)->serial;
	hear_values(0, (struct msg_values){ .taken = before });
	assert_int_equal(node_value_outlook(f->node, &failing).taken, 0);
	hear_values(0, (struct msg_values){ .taken = again });
	assert_compare(node_value_outlook(f->node, &failing).taken, >=, before);
}

/* A neighbor with a full disk would never answer the earlier request. */
EXCHANGE_TEST(asks_again_for_memory_when_its_disk_recovers)
{
	meet(0, true);
	answer(0, 1);
	report_disk(true, 0);
	put("a", 1);
	assert_true(sent(0)->save);
	report_disk(false, table()->serial);
	assert_false(sent(0)->save);
	assert_int_equal(sent(0)->serial, table()->written);
}

/* Returns the serial of the table that the request needs on disk. */
static uint64_t ask_to_save(const char *key, uint64_t serial)
{
	hear_record(0, key, 1, 1);
	hear_values(0, (struct msg_values){ .serial = serial, .save = true });
	assert_null(sent(0));
	return table()->serial;
}

EXCHANGE_TEST(acknowledges_for_a_failing_disk_only_what_it_has_committed)
{
	uint64_t first, last;

	meet(0, true);
	answer(0, 1);
	first = ask_to_save("a", 7);
	(void)ask_to_save("b", 8);
	last = ask_to_save("c", 9);
	report_disk(false, first);
	assert_int_equal(sent(0)->taken, 7);
	report_disk(true, last);
	assert_null(sent(0));
	report_disk(false, last);
	assert_int_equal(sent(0)->taken, 9);
	report_disk(false, last);
	assert_null(sent(0));
}

EXCHANGE_TEST(failing_disk_acknowledges_for_a_healthy_writer_at_once)
{
	meet(0, true);
	answer(0, 1);
	report_disk(true, 0);
	hear_record(0, "a", 1, 1);
	assert_true(is_acknowledged(0, 7));
}
