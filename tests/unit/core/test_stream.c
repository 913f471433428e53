#include "core/stream.h"

#include "ages_fixture.h"
#include "transcript.h"

static struct cursor cursor;

static struct fixture *with_store_of(uint64_t messages)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.store_messages = messages;
	cursor = (struct cursor){ .put = transcribe, .since_ms = START_MS };
	transcript[0] = '\0';
	return start_with_ages(f);
}

/* Plays the story, and reads to the end of the stream. */
#define check(f, story, events)                                 \
	(play(f, "%s", story),                                  \
	 assert_false(node_read((f)->node, (f)->now, &cursor)), \
	 assert_transcript(events))

TEST(start_of_a_consumer_does_not_depend_on_when_its_request_is_read)
{
	static const struct {
		int64_t now_ms, age_ms, measured_ms, start_ms;
	} rows[] = {
		{ 9000, 500, 9000, 8500 },
		{ 9001, 500, 9000, 8500 },
		{ 69000, 500, 9000, 8500 },
		{ 9100, 20000, 9000,
		  -11000 },                  /* resumed from before the boot */
		{ 9000, 500, 0, 8500 },      /* it does not say when */
		{ 69001, 500, 9000, 68501 }, /* its clock is behind, */
		{ 9000, 500, 9001, 8500 },   /* or ahead */
	};

	EACH_ROW (i, rows)
		assert_int_equal(stream_start_ms(rows[i].now_ms, rows[i].age_ms,
						 rows[i].measured_ms),
				 rows[i].start_ms);
}

TEST(messages_are_read_once_in_order_of_arrival)
{
	struct fixture *f = with_store_of(100);

	check(f, "0 sends a3 b1 a1-2 together", "a3 b1 a1-2 current");
	check(f, "1 sends a3 known", "");
	check(f, "publish; 0 sends a4", "m1 a4");
	fixture_free(f);
}

TEST(read_is_limited_in_slices_and_bytes)
{
	struct fixture *f = with_store_of(100);

	play(f, "0 sends a1-%d; size 40000; 0 sends b1-3", STREAM_SLICES);
	assert_true(node_read(f->node, f->now, &cursor));
	transcript[0] = '\0';
	assert_true(node_read(f->node, f->now, &cursor));
	assert_transcript("b1 b2");
	check(f, "", "b3 current");
	fixture_free(f);
}

TEST(current_waits_for_announced_messages)
{
	struct fixture *f = with_store_of(100);

	check(f, "0 holds more", "");
	check(f, "0 holds a1", "");
	check(f, "0 sends a1 recovery", "a1 current");
	fixture_free(f);
}

TEST(eviction_is_a_gap_only_for_a_cursor_that_it_overtakes)
{
	struct fixture *f = with_store_of(2);

	check(f, "0 sends a1-2", "a1 a2 current");
	check(f, "0 sends a3-4", "a3 a4");
	check(f, "0 sends a5-7", "behind !a1-5* a6 a7 current");
	fixture_free(f);
}

TEST(wholly_evicted_run_is_named_in_a_gap)
{
	struct fixture *f = with_store_of(1);

	check(f, "", "current");
	check(f, "0 sends a1 b1", "behind !a1* b1 current");
	fixture_free(f);
}

TEST(start_of_the_cursor_divides_history_from_owed_messages)
{
	struct fixture *f = with_store_of(1);
	struct cursor c = { .put = transcribe, .since_ms = f->now + 10 };

	cursor = c;
	check(f, "0 sends a1-2; jump 10; 0 sends a3-5",
	      "<a1-2 !a3-4 a5 current");
	cursor = c;
	cursor.skips = true;
	check(f, "", "-a1-2 !a3-4 a5 current");
	cursor = c;
	cursor.fresh = true;
	check(f, "", "<a1-4 a5 current");
	cursor = c;
	cursor.fresh = cursor.skips = true;
	check(f, "", "-a1-5 current");
	check(f, "0 sends a6", "-a1-2 !a3-5* a6");
	fixture_free(f);
}

TEST(new_reader_is_owed_what_follows_the_millisecond_of_its_start)
{
	struct fixture *f = with_store_of(100);
	struct cursor c = { .put = transcribe,
			    .since_ms = f->now + 10,
			    .skips = true,
			    .fresh_if_idle = true };

	cursor = c;
	check(f, "0 sends a1 b1; jump 10; 0 sends c1; jump 1",
	      "-a1 -b1 -c1 current");
	assert_true(cursor.fresh);
	assert_int_equal(cursor.since_ms, c.since_ms);
	cursor = c;
	check(f, "0 sends b2", "-a1 -c1 -b1 b2 current");
	fixture_free(f);
}

TEST(unwanted_history_is_not_read_up_to_the_first_owed_message)
{
	struct fixture *f = with_store_of(100);
	struct cursor c = { .put = transcribe,
			    .since_ms = f->now + 10,
			    .skips = true };

	cursor = c;
	check(f, "0 sends a1-2 b1; jump 10", "-a1-2 -b1 current");
	cursor = c;
	check(f, "0 sends a3-4 together", "-b1 -a1-2 a3-4 current");
	fixture_free(f);
}

TEST(history_ends_at_a_different_seq_in_each_run)
{
	struct fixture *f = with_store_of(100);

	cursor.since_ms = f->now + 10;
	cursor.skips = true;
	check(f, "0 sends a1-2; jump 10; 0 sends b1", "-a1-2 b1 current");
	fixture_free(f);
}

TEST(batch_that_is_only_partly_history_is_read)
{
	struct fixture *f = with_store_of(100);

	cursor.since_ms = f->now;
	cursor.skips = true;
	hear_stamp(f, 2, 1000, 0);
	check(f, "0 sends a1-3 together", "-a1-2 a1-3 current");
	fixture_free(f);
}

TEST(verdict_and_late_arrival_reach_a_cursor_at_the_end)
{
	struct fixture *f = with_store_of(100);

	hear_stamp(f, 2, -500, 2);
	hear_stamp(f, 5, 0, 5);
	check(f, "", "current");
	assert_true(loses_within(f, 2000));
	check(f, "", "<a1-2 !a3-5");
	check(f, "1 sends a4", "<a1-2 !a3 !a5 a4");
	fixture_free(f);
}

TEST(unread_gap_of_a_dropped_record_puts_the_cursor_behind)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.runs_max = 1;
	cursor = (struct cursor){ .put = transcribe, .since_ms = START_MS };
	start_with_ages(f);
	check(f, "", "current");
	hear_stamp(f, 5, 0, 5);
	assert_true(loses_within(f, 2000));
	check(f, "0 sends b1", "behind b1 current");
	fixture_free(f);
}

TEST(follower_gets_a_batch_that_is_larger_than_the_store)
{
	struct fixture *f = with_store_of(2);
	struct sub_event e = parse_event(&(const char *){ "a1-9" });

	check(f, "", "current");
	assert_non_null(e.batch);
	hear_slice(f, 0, batch_all(e.batch), 0, 0);
	node_follow(f->node, f->now, &cursor, &f->fx);
	check(f, "", "a1-2 a3-4 a5-6 a7-8 a9");
	hear_stamp(f, 10, 0, 10);
	assert_true(loses_within(f, 2000));
	node_follow(f->node, f->now, &cursor, &f->fx);
	assert_transcript("!a10");
	batch_release(e.batch);
	fixture_free(f);
}

TEST(cursor_stops_before_own_messages_that_are_not_shown_yet)
{
	struct fixture *f = with_store_of(100);

	cursor.unshown = 2;
	check(f, "publish; publish; 0 sends a1", "m1");
	cursor.unshown = 3;
	check(f, "", "m2 a1 current");
	fixture_free(f);
}

TEST(fate_cuts_a_range_where_it_changes)
{
	static const enum fate fates[] = { FATE_GONE,   FATE_HELD,
					   FATE_LOST,   FATE_WANTED,
					   FATE_WANTED, FATE_UNKNOWN };
	struct fixture *f = with_store_of(2);

	play(f, "0 sends a1-4; 1 has a7-8");
	hear_stamp(f, 10, 0, 6);
	assert_true(loses_within(f, 2000));
	EACH_ROW (i, fates) {
		struct range r = { other_run(1), 2 * i + 1, 12 };

		assert_int_equal(node_fate(f->node, &r), fates[i]);
		assert_int_equal(r.last, 2 * i + 2);
	}
	fixture_free(f);
}

/* --- the ages of messages that may expire --- */

static struct sub_event aged[4];
static size_t aged_count;

static void note_aged(void *ctx, const struct sub_event *e)
{
	(void)ctx;
	if (e->kind != SUB_MESSAGES)
		return;
	assert_compare(aged_count, <, COUNT_OF(aged));
	aged[aged_count++] = *e;
}

/* Neighbor 0 sends a1 up to `last` in one batch, with a TTL. */
static void hear_expiring(struct fixture *f, uint32_t last)
{
	struct msg_message m = { .origin = other_run(1),
				 .seq = 1,
				 .ttl_ms = 1,
				 .data = (const uint8_t *)"" };
	struct batch *b = batch_from(m, last);

	hear_slice(f, 0, batch_all(b), FRAME_RECOVERY, 0);
	batch_release(b);
}

static void read_aged(struct fixture *f, size_t count)
{
	cursor = (struct cursor){ .put = note_aged, .since_ms = START_MS };
	aged_count = 0;
	assert_false(node_read(f->node, f->now, &cursor));
	assert_int_equal(aged_count, count);
}

TEST(batch_is_cut_into_parts_of_one_age)
{
	struct fixture *f = with_store_of(100);
	int64_t came_ms = f->now;

	hear_stamp(f, 2, -5000, 0);
	hear_stamp(f, 3, -1000, 0);
	hear_expiring(f, 5);
	play(f, "jump 700");
	read_aged(f, 3);
	assert_int_equal(aged[0].range.last, 2);
	assert_int_equal(aged[1].range.last, 3);
	assert_int_equal(aged[2].range.first, 4);
	assert_int_equal(aged[2].range.last, 5);
	assert_int_equal(aged[0].existed_ms, START_MS - 4999);
	assert_int_equal(aged[1].existed_ms, START_MS - 999);
	assert_int_equal(aged[2].existed_ms, came_ms);
	assert_int_equal(aged[0].offset, aged[2].offset);
	fixture_free(f);
}

TEST(downtime_counts_toward_an_age_only_if_a_neighbor_proves_it)
{
	struct fixture *f = with_store_of(100);
	struct gossip *g = &f->node->g;
	struct identity run = other_run(1);

	downtimes_add(&g->guarantee.downtimes,
		      (struct downtime){ START_MS - 9000, START_MS, 0 });
	hear_expiring(f, 1);
	timeline_add(&origins_find(&g->origins, &run)->timeline,
		     (struct stamp){ 1, START_MS - 9500 }); /* as if restored */
	read_aged(f, 1);
	assert_int_equal(aged[0].existed_ms, START_MS - 500);
	hear_stamp(f, 1, -8000, 0);
	node_update_age(f->node, f->now, &aged[0]);
	assert_int_equal(aged[0].existed_ms, START_MS - 7999);
	fixture_free(f);
}
