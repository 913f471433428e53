/* Offering and fetching bulk (R25): one daemon, and three neighbors whose
 * frames the test writes. */
#include "pings.h"
#include "records.h"
#include "value_neighbors.h"

#define LARGE 20000
#define LINKS 3

static struct fixture *f;
static uint64_t frames[LINKS]; /* the last number that each has sent */

static struct value_table *table(void)
{
	return node_values(f->node);
}

static void hear_values(uint8_t slot, struct msg_values values)
{
	values.number = ++frames[slot];
	hear(f, slot,
	     &(struct message){ .type = MSG_VALUES, .values = values });
}

static void hear_sums(uint8_t slot, uint64_t round)
{
	hear_daemon_sums(f, slot, (struct msg_sums){ .round = round });
}

static int setup(void **state)
{
	(void)state;
	f = fixture_new(1);
	f->values = true;
	fixture_relink(f, 0);
	for (uint8_t i = 0; i < LINKS; i++) {
		accept_daemon(f, i);
		frames[i] = 0;
		hear_sums(i, 1);
		hear_values(i, (struct msg_values){ .round = 1 });
	}
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	fixture_free(f);
	return 0;
}

#define BULK_TEST(name) TEST_WITH(name, setup, teardown)

/* Writes one key for each letter. */
static void put(const char *letters, uint64_t version, size_t size)
{
	for (char key[2] = ""; (*key = *letters++) != '\0';) {
		assert_int_equal(merge_record(table(), key, version, size,
					      TABLE_UNLIMITED),
				 ERR_OK);
		table_find(table(), text_of(key))->local = true;
	}
	table()->written = ++table()->serial;
	step_kind(f, EV_VALUES);
}

static void hear_record(uint8_t slot, const char *key, uint64_t version)
{
	struct buf b = { 0 };

	add_record(&b, key, version, LARGE);
	hear_values(slot, (struct msg_values){ .records = bytes_of(&b) });
	buf_free(&b);
}

/* Offers the records that hear_record sends for these letters, as one chunk. */
static void hear_offer(uint8_t slot, const char *letters, uint64_t version)
{
	struct chunk_data data = { .count[1] = (uint8_t)strlen(letters) };
	struct record chunk = { .key = { letters, 1 },
				.data = { (const void *)&data, sizeof data },
				.version = version };
	struct buf b = { 0 };

	for (char key[2] = ""; (*key = *letters++) != '\0'; buf_reset(&b)) {
		struct hash id;

		add_record(&b, key, version, LARGE);
		id = hash_of(b.data, b.len);
		sum_toggle(&data.sum, &id);
	}
	record_add(&b, &chunk);
	hear(f, slot,
	     &(struct message){ .type = MSG_OFFER,
				.offer = { 1, bytes_of(&b) } });
	buf_free(&b);
}

static void hear_end(uint8_t slot, bool more)
{
	hear(f, slot,
	     &(struct message){ .type = MSG_OFFER,
				.offer = { 2, .more = more } });
}

static void hear_fetch(uint8_t slot, uint64_t wanted)
{
	hear(f, slot,
	     &(struct message){ .type = MSG_FETCH,
				.fetch = { f->node->x->links[slot].offer.number,
					   wanted } });
}

/* Asserts the keys of the last step's Values; "?" asks to acknowledge them. */
static void assert_sent(uint8_t slot, const char *expected)
{
	const struct message *m;
	struct buf keys = { 0 };

	for (size_t i = 0; (m = said_to(f, slot, MSG_VALUES, i)) != NULL; i++) {
		struct bytes rest = m->values.records;

		for (struct record r; record_next(&rest, &r);)
			buf_add(&keys, r.key.at, r.key.n);
		buf_str(&keys, m->values.serial != 0 ? "?" : "");
	}
	assert_string_equal(buf_text(&keys), expected);
	buf_free(&keys);
}

static struct msg_fetch fetched(uint8_t slot)
{
	assert_non_null(said_to(f, slot, MSG_FETCH, 0));
	return said_to(f, slot, MSG_FETCH, 0)->fetch;
}

/* --- the sender --- */

BULK_TEST(sends_the_wanted_chunks_and_only_then_asks_to_acknowledge)
{
	put("abcdef", 1, LARGE / 2);
	assert_sent(0, "");
	hear_fetch(0, 5);
	assert_sent(0, "abef?");
	hear_fetch(1, 0);
	assert_sent(1, "?");
}

BULK_TEST(an_answer_includes_bulk)
{
	put("a", 1, LARGE);
	hear_sums(0, 2);
	hear(f, 0, &(struct message){ .type = MSG_IDS_END, .ids.round = 2 });
	assert_sent(0, "a?");
}

static void hear_small(uint8_t slot, const char *key, const char *writer)
{
	struct buf b = { 0 };

	record_add(&b, &(struct record){ .key = text_of(key),
					 .writer = text_of(writer) });
	hear_values(slot, (struct msg_values){ .records = bytes_of(&b) });
	buf_free(&b);
}

BULK_TEST(a_small_write_waits_only_for_its_writers_bulk_on_that_link)
{
	hear_record(0, "a", 1);
	assert_null(said_to(f, 0, MSG_OFFER, 0));
	hear_small(0, "b", "other");
	assert_sent(1, "b");
	hear_small(0, "c", "w");
	assert_sent(1, "");
	hear_fetch(1, 0);
	assert_sent(1, "c");
	put("d", 2, 1);
	assert_sent(1, "d?");
	assert_sent(2, "");
}

BULK_TEST(followers_between_unwanted_chunks_are_sent)
{
	hear_record(1, "a", 1);
	hear_small(1, "b", "w");
	hear_record(1, "c", 3);
	hear_fetch(0, 0); /* of the offer of "a" */
	hear_fetch(0, 0); /* of the empty offer */
	hear_fetch(0, 0);
	assert_sent(0, "b");
}

BULK_TEST(bulk_does_not_overtake_a_paced_record)
{
	for (char key[] = "a"; *key <= 'h'; ++*key)
		hear_small(0, key, "w");
	assert_sent(1, "");
	hear_record(0, "z", 1);
	assert_non_null(said_to(f, 1, MSG_VALUES, 0));
}

BULK_TEST(a_second_fetch_does_not_skip_what_was_never_offered)
{
	put("a", 1, VALUE_MAX);
	put("b", 2, LARGE);
	hear_fetch(0, 1);
	assert_sent(0, "a");
	hear_fetch(0, 0);
	assert_int_not_equal(f->node->x->links[0].offer.held.own, 0);
}

BULK_TEST(an_acknowledgement_waits_for_bulk_that_has_replaced_the_write)
{
	put("a", 1, LARGE);
	hear_record(0, "a", 2);
	hear_fetch(1, 1);
	assert_sent(1, "a?");
}

BULK_TEST(later_local_writes_go_along_with_the_first_fetch)
{
	put("a", 1, LARGE);
	put("b", 2, LARGE);
	hear_fetch(0, 1);
	assert_sent(0, "ab?");
}

static void all_fetch(void)
{
	put("a", 1, LARGE);
	for (uint8_t i = 0; i < LINKS; i++) {
		hear_fetch(i, 1);
		assert_sent(i, i == 0 ? "a?" : "");
	}
}

BULK_TEST(a_slow_uplink_carries_one_copy_until_that_could_be_relayed)
{
	all_fetch();
	assert_false(says_with_pings(f, MSG_OFFER, 20000, QUEUED_MS));
	hear_fetch(0, 0);
	assert_null(said(f, MSG_OFFER));
	assert_true(says_with_pings(f, MSG_OFFER, 2000, 0));
	hear_fetch(1, 1);
	hear_fetch(2, 1);
	assert_sent(2, "a?");
}

BULK_TEST(a_write_that_replaces_a_deferred_one_is_deferred_too)
{
	hear_record(0, "a", 1);
	hear_fetch(1, 1);
	hear_fetch(2, 1);
	put("a", 2, LARGE);
	hear_fetch(0, 1);
	assert_sent(0, "a?");
	hear_fetch(1, 0); /* the first version has arrived */
	assert_non_null(said_to(f, 2, MSG_OFFER, 0));
	hear_fetch(2, 1);
	assert_sent(2, "");
}

/* Link 0 gets each version first, and forwards none to link 2. */
BULK_TEST(steady_rewrites_do_not_defer_a_neighbor_forever)
{
	put("a", 1, LARGE / 4);
	hear_fetch(0, 1);
	hear_fetch(2, 1);
	for (uint64_t version = 2; version <= 7; version++) {
		put("a", version, LARGE / 4);
		hear_fetch(0, 0);
		hear_fetch(0, 1);
		assert_sent(0, "a?");
		if (version == 4 || version == 7)
			hear_fetch(2, 0);
		hear_fetch(2, 1);
		assert_sent(2, version % 3 == 0 ? "a?" : "");
	}
}

BULK_TEST(a_slow_receiver_does_not_hold_up_the_others)
{
	all_fetch();
	assert_true(says_with_pings(f, MSG_OFFER, 500, 0));
	hear_fetch(1, 1);
	assert_sent(1, "a?");
}

BULK_TEST(sends_offered_bulk_before_it_stops)
{
	put("a", 1, LARGE);
	step_kind(f, EV_STOP);
	assert_sent(0, "a?");
}

/* --- the receiver --- */

static void two_offer(void)
{
	hear_offer(0, "ab", 1);
	assert_int_equal(fetched(0).wanted, 1);
	hear_offer(1, "ab", 1);
	assert_null(said(f, MSG_FETCH));
}

BULK_TEST(a_slow_line_receives_one_copy)
{
	two_offer();
	assert_false(says_with_pings(f, MSG_FETCH, 20000, QUEUED_MS));
	hear_record(0, "a", 1);
	hear_record(2, "x", 7);
	hear_record(0, "b", 1);
	hear_end(0, false);
	assert_int_equal(fetched(1).wanted, 0);
	assert_false(fetched(1).again);
	assert_false(table_find(table(), text_of("b"))->late);
}

BULK_TEST(fetches_a_chunk_of_which_it_has_a_part_but_no_older_value)
{
	hear_record(0, "a", 2);
	hear_record(0, "c", 2);
	hear_offer(1, "a", 1);
	assert_int_equal(fetched(1).wanted, 0);
	hear_offer(1, "ab", 2);
	assert_int_equal(fetched(1).wanted, 1);
}

BULK_TEST(another_write_is_fetched_meanwhile)
{
	two_offer();
	hear_offer(2, "c", 2);
	assert_int_equal(fetched(2).wanted, 1);
}

BULK_TEST(a_slow_source_gives_way_and_the_next_one_gets_longer)
{
	two_offer();
	hear_offer(2, "ab", 1);
	assert_true(says_with_pings(f, MSG_FETCH, 1000, 0));
	assert_true(fetched(0).again);
	assert_int_equal(fetched(1).wanted, 1);
	assert_false(says_with_pings(f, MSG_FETCH, 3000, 0));
}

BULK_TEST(a_lost_source_gives_way_at_once)
{
	two_offer();
	link_down(f, 0, DOWN_RESET);
	assert_true(says_with_pings(f, MSG_FETCH, 1, 0));
	assert_int_equal(fetched(1).wanted, 1);
}

BULK_TEST(has_an_old_offer_renewed)
{
	two_offer();
	f->now += 2000;
	hear_end(0, false);
	assert_true(fetched(1).again);
}

BULK_TEST(a_new_table_is_incomplete_while_offered_keys_are_missing)
{
	hear_offer(0, "a", 1);
	hear_end(0, true);
	(void)says_with_pings(f, MSG_BYE, 8000, 0);
	assert_false(table()->complete);
	hear_record(1, "a", 1);
	hear_offer(0, "a", 1);
	(void)says_with_pings(f, MSG_BYE, 2000, 0);
	assert_true(table()->complete);
}

BULK_TEST(a_source_gets_time_to_retransmit_after_the_line_was_full)
{
	two_offer();
	f->node->n.links[0].trickle_until_ms = INT64_MAX;
	assert_false(says_with_pings(f, MSG_FETCH, 5000, QUEUED_MS));
	assert_false(says_with_pings(f, MSG_FETCH, 20000, 0));
	assert_true(says_with_pings(f, MSG_FETCH, 15000, 0));
}

/* --- a writer that returns --- */

static void hear_round(uint8_t slot, enum message_type type)
{
	hear(f, slot, &(struct message){ .type = type, .ids.round = 2 });
}

/* Two neighbors that are ahead begin a round, and the first one answers. */
static void begin_return(size_t size)
{
	struct msg_sums sums = { 2, .again = true, .complete = true };

	put("a", 1, size);
	for (uint8_t i = 0; i < 2; i++) {
		hear_daemon_sums(f, i, sums);
		hear_round(i, MSG_GET_IDS);
	}
	hear_values(0, (struct msg_values){ .round = 2 });
	assert_null(said_to(f, 1, MSG_IDS_END, 0));
}

static void return_with(size_t size)
{
	begin_return(size);
	hear_round(0, MSG_IDS_END);
	assert_sent(0, "a?");
}

BULK_TEST(the_next_turn_waits_until_a_large_answer_has_left)
{
	return_with(2 * LARGE);
	assert_false(says_with_pings(f, MSG_IDS_END, 20000, QUEUED_MS));
	assert_true(says_with_pings(f, MSG_IDS_END, 5000, 0));
}

BULK_TEST(other_traffic_does_not_prolong_that_turn)
{
	return_with(2 * LARGE);
	assert_true(says_with_pings(f, MSG_IDS_END, 35000, QUEUED_MS));
}

BULK_TEST(a_neighbor_that_never_lists_its_ids_loses_the_turn)
{
	begin_return(2 * LARGE);
	assert_true(says_with_pings(f, MSG_IDS_END, 35000, QUEUED_MS));
}

BULK_TEST(later_bulk_does_not_prolong_a_finished_turn)
{
	return_with(2 * LARGE);
	for (int i = 0; !says_with_pings(f, MSG_IDS_END, 500, 0); i++) {
		f->node->x->links[0].progress_ms = f->now;
		assert_compare(i, <, 10);
	}
}

BULK_TEST(the_next_turn_follows_a_small_answer_at_once)
{
	return_with(LARGE);
	assert_true(says_with_pings(f, MSG_IDS_END, 1, QUEUED_MS));
}

BULK_TEST(an_answer_omits_a_listed_record_that_arrived_meanwhile)
{
	struct message ids = { .type = MSG_IDS, .ids.round = 2 };

	hear_record(1, "a", 1);
	hear_sums(0, 2);
	hear_record(1, "a", 2);
	hear_record(1, "b", 3);
	ids.ids.bytes = (struct bytes){ table_find(table(), text_of("a"))->id.b,
					SHORT_ID_BYTES };
	hear(f, 0, &ids);
	hear_round(0, MSG_IDS_END);
	assert_sent(0, "b");
}
