/* The comparison of tables, and the pace of a link (R25): one daemon, and
 * neighbors whose frames the test writes. */
#include "pings.h"
#include "records.h"
#include "value_neighbors.h"

#define TURN_MS 1800
#define PACE_MS 20
#define PACE_BURST 5

static struct fixture *f;
static struct value_table theirs;   /* of the neighbors */
static uint64_t frames[LINK_SLOTS]; /* the last number that each has sent */
static bool are_current;            /* the neighbors */
static uint8_t all_equal[BUCKET_SET_BYTES];

static struct value_table *table(void)
{
	return node_values(f->node);
}

static int setup(void **state)
{
	(void)state;
	f = fixture_new(1);
	f->values = true;
	fixture_relink(f, 0);
	table_set_complete(table());
	theirs = (struct value_table){ 0 };
	are_current = false;
	memset(frames, 0, sizeof frames);
	memset(all_equal, UINT8_MAX, sizeof all_equal);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	table_free(&theirs);
	fixture_free(f);
	return 0;
}

#define COMPARE_TEST(name) TEST_WITH(name, setup, teardown)

static void fill(struct value_table *t, unsigned keys)
{
	char key[16];

	for (unsigned i = 0; i < keys; i++) {
		snprintf(key, sizeof key, "k%u", i);
		assert_int_equal(merge_record(t, key, 1, 1, TABLE_UNLIMITED),
				 ERR_OK);
	}
}

static void change(struct value_table *t, const char *key, uint64_t version)
{
	assert_int_equal(merge_record(t, key, version, 1, TABLE_UNLIMITED),
			 ERR_OK);
}

static struct hash total(const struct value_table *t)
{
	struct hash h = { 0 };
	const struct value *v;

	for (uint32_t slot = 0; (v = table_at(t, slot)) != NULL; slot++)
		for (size_t i = 0; i < HASH_BYTES; i++)
			h.b[i] ^= v->id.b[i];
	return h;
}

static void hear_sums(uint8_t slot, uint64_t round)
{
	hear_daemon_sums(f, slot,
			 (struct msg_sums){ round, .complete = true,
					    .current = are_current,
					    .total = total(&theirs) });
}

static void meet(uint8_t slot, bool dialed)
{
	accept_daemon(f, slot);
	f->node->n.links[slot].info.dialed = dialed;
	hear_sums(slot, 1);
}

static void hear_ids(uint8_t slot, enum message_type type, uint64_t round,
		     const void *bytes, size_t n)
{
	hear(f, slot,
	     &(struct message){ .type = type, .ids = { round, { bytes, n } } });
}

static void hear_get_ids(uint8_t slot)
{
	hear_ids(slot, MSG_GET_IDS, 1, theirs.sums.buckets,
		 sizeof theirs.sums.buckets);
}

/* Sends the ids of all of their records, and calls no bucket equal. */
static void hear_list(uint8_t slot, uint64_t round)
{
	const struct value *v;

	for (uint32_t i = 0; (v = table_at(&theirs, i)) != NULL; i++)
		hear_ids(slot, MSG_IDS, round, v->id.b, SHORT_ID_BYTES);
	hear_ids(slot, MSG_IDS_END, round, NULL, 0);
}

/* Sends their record of that key; with a round, as the end of the answer. */
static void hear_record(uint8_t slot, const char *key, uint64_t round)
{
	hear(f, slot,
	     &(struct message){ .type = MSG_VALUES,
				.values = { ++frames[slot],
					    found_record(&theirs, key).encoded,
					    round } });
}

static bool was_sent(uint8_t slot, enum message_type type)
{
	return said_to(f, slot, type, 0) != NULL;
}

/* Like wait_said, but no neighbor is heard meanwhile. */
static bool says_within(enum message_type type, int64_t ms)
{
	int64_t end_ms = f->now + ms;

	while (tick_until(f, EF_SAY, end_ms - f->now))
		if (said(f, type) != NULL)
			return true;
	return false;
}

static void assert_sent_only(uint8_t slot, const char *key, uint64_t round)
{
	const struct msg_values *m = &said_to(f, slot, MSG_VALUES, 0)->values;

	assert_int_equal(m->round, round);
	assert_int_equal(m->records.n,
			 key != NULL ? found_record(table(), key).encoded.n
				     : 0);
	if (key != NULL)
		assert_text(first_record(m->records).key, key);
}

COMPARE_TEST(equal_tables_exchange_only_their_totals)
{
	struct hash expected;

	fill(table(), 100);
	fill(&theirs, 100);
	expected = total(table());
	accept_daemon(f, 0);
	assert_memory_equal(&said_to(f, 0, MSG_SUMS, 0)->sums.total, &expected,
			    sizeof expected);
	hear_sums(0, 1);
	assert_false(was_sent(0, MSG_GET_IDS));
	assert_sent_only(0, NULL, 1);
}

COMPARE_TEST(sends_only_the_records_that_were_not_listed)
{
	fill(table(), 2000);
	fill(&theirs, 2000);
	change(table(), "k7", 2);
	meet(0, false);
	assert_true(was_sent(0, MSG_GET_IDS));
	assert_false(was_sent(0, MSG_VALUES));
	hear_list(0, 1);
	assert_sent_only(0, "k7", 1);
	assert_null(f->node->x->links[0].has.ids.data);
}

COMPARE_TEST(sends_a_later_change_of_a_bucket_that_was_equal)
{
	fill(table(), 2000);
	meet(0, false);
	change(table(), "k7", 2);
	hear_ids(0, MSG_IDS_END, 1, all_equal, sizeof all_equal);
	assert_sent_only(0, "k7", 1);
}

COMPARE_TEST(takes_no_list_of_an_earlier_round)
{
	change(table(), "a", 1);
	meet(0, false);
	hear_ids(0, MSG_IDS, 1, table_at(table(), 0)->id.b, SHORT_ID_BYTES);
	hear_sums(0, 2);
	hear_ids(0, MSG_IDS_END, 1, all_equal, sizeof all_equal);
	assert_false(was_sent(0, MSG_VALUES));
	hear_list(0, 2);
	assert_sent_only(0, "a", 2);
}

COMPARE_TEST(lists_only_the_buckets_that_differ_one_part_at_a_time)
{
	const uint8_t *equal;
	size_t listed = 0, expected = 0, parts = 0;
	uint8_t bucket;

	fill(table(), 2 * SCAN_MAX + 1);
	fill(&theirs, 2 * SCAN_MAX + 1);
	change(&theirs, "k7", 2);
	bucket = table_at(table(), 7)->bucket;
	for (uint32_t i = 0; table_at(table(), i) != NULL; i++)
		expected += table_at(table(), i)->bucket == bucket;
	accept_daemon(f, 0);
	hear_get_ids(0);
	assert_true(was_sent(0, MSG_GET_CELLS));
	hear_ids(0, MSG_CELLS, 1, NULL, 0); /* so no cell counts as equal */
	for (;; link_event(f, 0, EV_DRAINED)) {
		if (was_sent(0, MSG_IDS))
			listed += said_to(f, 0, MSG_IDS, 0)->ids.bytes.n;
		if (++parts > 3 || was_sent(0, MSG_IDS_END))
			break;
		assert_int_equal(effect_one(f, EF_WATCH)->link, 0);
	}
	assert_int_equal(parts, 3);
	assert_int_equal(listed, expected * SHORT_ID_BYTES);
	equal = said_to(f, 0, MSG_IDS_END, 0)->ids.bytes.at;
	for (size_t b = 0; b < VALUE_BUCKETS; b++)
		assert_int_equal(equal[b / 8] >> b % 8 & 1, b != bucket);
}

COMPARE_TEST(keeps_a_limited_number_of_ids_and_frees_them_with_the_link)
{
	static uint64_t ids[100000];
	const struct buf *kept = &f->node->x->links[0].has.ids;

	for (size_t i = 0; i < sizeof ids / sizeof *ids; i++)
		ids[i] = i;
	change(table(), "a", 1);
	meet(0, false);
	hear_ids(0, MSG_IDS, 1, ids, sizeof ids - 1);
	assert_in_range(kept->len / SHORT_ID_BYTES, 65536, 65540);
	link_down(f, 0, DOWN_RESET);
	assert_null(kept->data);
}

/* The daemon is one key behind two neighbors, which both ask for its ids. */
static void return_to_two(bool dialed)
{
	fill(table(), 10);
	fill(&theirs, 10);
	change(&theirs, "k7", 2);
	meet(0, dialed);
	meet(1, dialed);
	hear_get_ids(0);
	assert_true(was_sent(0, MSG_IDS_END));
	hear_get_ids(1);
}

COMPARE_TEST(a_dialer_takes_the_news_from_one_neighbor_and_echoes_nothing)
{
	return_to_two(true);
	assert_null(said(f, MSG_IDS_END));
	assert_int_equal(f->node->x->links[0].phase, PHASE_UNASKED);
	hear_record(0, "k7", 1);
	assert_false(was_sent(1, MSG_IDS));
	assert_memory_equal(said_to(f, 1, MSG_IDS_END, 0)->ids.bytes.at,
			    all_equal, sizeof all_equal);
	assert_sent_only(0, NULL, 1);
	assert_sent_only(1, NULL, 1);
}

COMPARE_TEST(lists_again_in_a_new_round)
{
	accept_daemon(f, 0);
	hear_get_ids(0);
	link_event(f, 0, EV_FULL);
	link_event(f, 0, EV_DRAINED);
	hear_get_ids(0);
	assert_false(was_sent(0, MSG_IDS_END));
	hear_ids(0, MSG_GET_IDS, 2, NULL, 0);
	assert_int_equal(said_to(f, 0, MSG_IDS_END, 0)->ids.round, 2);
}

COMPARE_TEST(a_new_table_waits_even_on_links_that_it_has_accepted)
{
	table()->complete = false;
	return_to_two(false);
	assert_null(said(f, MSG_IDS_END));
}

COMPARE_TEST(a_complete_table_keeps_no_newcomer_waiting)
{
	return_to_two(false);
	assert_true(was_sent(1, MSG_IDS_END));
}

COMPARE_TEST(a_table_that_was_cut_off_waits_on_links_that_it_has_accepted)
{
	are_current = true;
	return_to_two(false);
	assert_null(said(f, MSG_IDS_END));
	assert_int_equal(f->node->x->links[0].phase, PHASE_UNASKED);
}

COMPARE_TEST(a_current_table_does_not_wait_for_one_that_it_has_dialed)
{
	change(table(), "a", 1);
	change(&theirs, "a", 1);
	meet(0, false);
	hear_record(0, "a", 1);
	change(&theirs, "a", 2);
	accept_daemon(f, 1);
	assert_true(said_to(f, 1, MSG_SUMS, 0)->sums.current);
	f->node->n.links[1].info.dialed = true;
	hear_sums(1, 1);
	assert_true(was_sent(1, MSG_GET_IDS));
}

COMPARE_TEST(slow_neighbors_give_way_in_order_and_after_a_longer_time_each)
{
	return_to_two(true);
	meet(2, true);
	hear_get_ids(2);
	assert_false(says_with_pings(f, MSG_IDS_END, TURN_MS - 1, 0));
	hear_record(0, "k1", 0);
	assert_true(says_with_pings(f, MSG_IDS_END, 1, 0));
	assert_true(was_sent(1, MSG_IDS_END));
	assert_int_equal(said_to(f, 0, MSG_SUMS, 0)->sums.round, 2);
	assert_null(said(f, MSG_GET_IDS));
	hear_ids(0, MSG_GET_IDS, 2, NULL, 0);
	assert_false(says_with_pings(f, MSG_IDS_END, TURN_MS + 999, 0));
	assert_true(says_with_pings(f, MSG_IDS_END, 1, 0));
	assert_true(was_sent(2, MSG_IDS_END));
}

COMPARE_TEST(a_turn_lasts_while_it_fills_the_line)
{
	return_to_two(true);
	assert_false(says_with_pings(f, MSG_IDS_END, 60000, QUEUED_MS));
}

/* The daemon plays both sides: what it says on link 1, it hears on link 0. */
COMPARE_TEST(a_large_table_lists_and_sends_only_the_cells_that_differ)
{
	uint8_t buckets[BUCKET_SET_BYTES], cells[CELL_SET_BYTES];
	struct bytes b;
	const struct value *v;

	fill(&theirs, 2 * SCAN_MAX);
	fill(table(), 2 * SCAN_MAX);
	change(table(), "k7", 2);
	v = table_at(table(), 7);
	meet(0, false);
	meet(1, false);
	hear_get_ids(1);
	memcpy(buckets, said(f, MSG_GET_CELLS)->say.ids.bytes.at,
	       sizeof buckets);
	hear_ids(0, MSG_GET_CELLS, 1, buckets, sizeof buckets);
	b = said(f, MSG_CELLS)->say.ids.bytes;
	assert_int_equal(b.n, sizeof *theirs.sums.cells);
	assert_memory_equal(b.at, table()->sums.cells[v->bucket], b.n);
	hear_ids(1, MSG_CELLS, 1, theirs.sums.cells[v->bucket], b.n);
	assert_in_range(said(f, MSG_IDS)->say.ids.bytes.n / SHORT_ID_BYTES, 1,
			8);
	memcpy(cells, said(f, MSG_EQUAL_CELLS)->say.ids.bytes.at, sizeof cells);
	hear_ids(0, MSG_EQUAL_CELLS, 1, cells, sizeof cells);
	hear_ids(0, MSG_IDS_END, 1, buckets, sizeof buckets);
	link_event(f, 0, EV_DRAINED);
	b = said_to(f, 0, MSG_VALUES, 0)->values.records;
	assert_in_range(b.n / v->size, 1, 10);
	assert_memory_equal(b.at + b.n - v->size, v->encoded, v->size);
}

COMPARE_TEST(a_table_that_fills_up_goes_on_answering)
{
	change(table(), "a", 1);
	meet(0, false);
	table_note_refusal(table());
	hear_list(0, 1);
	assert_sent_only(0, "a", 1);
}

COMPARE_TEST(a_lost_neighbor_loses_its_turn_at_once)
{
	return_to_two(true);
	link_down(f, 0, DOWN_RESET);
	assert_true(says_within(MSG_IDS_END, 0));
}

COMPARE_TEST(a_dialer_does_not_wait_for_a_new_table)
{
	change(table(), "a", 1);
	accept_daemon(f, 0);
	f->node->n.links[0].info.dialed = true;
	hear(f, 0, &(struct message){ .type = MSG_SUMS, .sums.round = 1 });
	assert_true(was_sent(0, MSG_GET_IDS));
}

/* --- the pace --- */

/* Has neighbor 0 change a key until neighbor 1 is no longer sent it at once.
 * Returns the last version. */
static uint64_t exhaust_burst(void)
{
	uint64_t version = 0;

	meet(0, false);
	meet(1, false);
	f->now += PACE_BURST * PACE_MS;
	do {
		change(&theirs, "hot", ++version);
		hear_record(0, "hot", 1);
	} while (was_sent(1, MSG_VALUES) && version < 100);
	assert_int_equal(version, PACE_BURST + 1);
	return version;
}

COMPARE_TEST(relays_only_the_last_version_of_a_busy_key)
{
	uint64_t version = exhaust_burst() + 1;

	change(&theirs, "hot", version);
	hear_record(0, "hot", 0);
	assert_false(says_within(MSG_VALUES, PACE_MS - 1));
	assert_true(says_within(MSG_VALUES, 1));
	assert_sent_only(1, "hot", 0);
	assert_int_equal(found_record(table(), "hot").version, version);
}

COMPARE_TEST(a_local_write_never_waits_and_runs_up_no_debt)
{
	uint64_t version = exhaust_burst();

	for (uint64_t i = 1; i <= 50; i++) {
		change(table(), "own", i);
		table()->written = ++table()->serial;
		step_kind(f, EV_VALUES);
		assert_true(was_sent(1, MSG_VALUES));
	}
	change(&theirs, "hot", version + 1);
	hear_record(0, "hot", 0);
	assert_true(says_within(MSG_VALUES, PACE_MS));
}

COMPARE_TEST(an_answer_does_not_wait)
{
	(void)exhaust_burst();
	change(&theirs, "other", 1);
	hear_sums(1, 2);
	hear_ids(1, MSG_IDS_END, 2, NULL, 0);
	assert_sent_only(1, "hot", 2);
}

COMPARE_TEST(a_backlog_goes_as_fast_as_the_link_drains)
{
	enum { SIZE = 4000 }; /* too small to be offered */
	char key[16];

	(void)exhaust_burst();
	for (unsigned i = 1; i <= 4 * RECORDS_PART_BYTES / SIZE; i++) {
		snprintf(key, sizeof key, "k%u", i);
		assert_int_equal(
			merge_record(table(), key, i, SIZE, TABLE_UNLIMITED),
			ERR_OK);
	}
	assert_true(says_within(MSG_VALUES, PACE_MS));
	for (int part = 2; part <= 4; part++) {
		link_event(f, 1, EV_DRAINED);
		assert_true(was_sent(1, MSG_VALUES));
	}
}

COMPARE_TEST(sends_what_waits_before_it_stops)
{
	(void)exhaust_burst();
	step_kind(f, EV_STOP);
	assert_sent_only(1, "hot", 0);
}
