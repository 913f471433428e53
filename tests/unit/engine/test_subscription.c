#include "engine/delivery/subscription.h"

#include "transcript.h"

#include "base/topic.h"
#include "io/os/clock.h"

#define WALL_MS 5000000 /* the wall clock is ahead by this much */
#define GAP_BYTES ((size_t)256)

static struct sub *sub;
static int64_t now_ms;
static int64_t pause_ms; /* follows each reading of the wall clock */
static int readies, wakes;

/* A virtual clock in place of io/os/clock.c. A timed wait advances it. */
int64_t clock_ms(void)
{
	return now_ms;
}

int64_t clock_wall_ms(void)
{
	now_ms += pause_ms;
	return now_ms - pause_ms + WALL_MS;
}

struct timespec clock_monotonic_at(int64_t then_ms)
{
	now_ms = then_ms;
	return (struct timespec){ 0 };
}

static void count_call(void *counter)
{
	++*(int *)counter;
}

static void subscribe(struct sub_options o)
{
	static struct config config;

	config_init(&config);
	o.config = &config;
	o.filter = o.filter != NULL ? o.filter : "";
	o.max_bytes = o.max_bytes > 0 ? o.max_bytes : 1 << 20;
	o.ready = count_call;
	o.ctx = &readies;
	now_ms = START_MS;
	readies = wakes = 0;
	transcript[0] = '\0';
	sub = sub_new(&o);
	assert_non_null(sub);
	sub_connect(sub, count_call, &wakes);
}

static int tear_down(void **state)
{
	(void)state;
	sub_free(sub);
	return 0;
}

#define SUB_TEST(name) TEST_WITH(name, NULL, tear_down)

static void put(const char *text)
{
	while (*text != '\0') {
		struct sub_event e = parse_event(&text);

		sub_put(sub, &e);
		batch_release(e.batch);
	}
}

static void take(size_t max, size_t bytes)
{
	struct sub_event v[32];
	size_t n = sub_read(sub, v, max, bytes);

	for (size_t i = 0; i < n; i++) {
		transcribe(NULL, &v[i]);
		batch_release(v[i].batch);
	}
}

#define check(in, out) (put(in), take(32, SIZE_MAX), assert_transcript(out))

SUB_TEST(consumer_is_notified_only_while_events_wait)
{
	subscribe((struct sub_options){ 0 });
	put("-a1 current");
	sub_notify(sub);
	assert_false(sub_has_received_any(sub));
	put("a2");
	assert_int_equal(readies, 0);
	sub_notify(sub);
	assert_int_equal(readies, 1);
	assert_true(sub_has_received_any(sub));
}

SUB_TEST(full_queue_drops_nothing_and_wakes_the_source_at_each_level)
{
	static const enum sub_level levels[] = { SUB_FULL, SUB_HIGH, SUB_MEDIUM,
						 SUB_LOW };

	subscribe((struct sub_options){ .max_bytes = 4 * GAP_BYTES });
	put("!a1 !a3 !a5 !a7 !a9 current");
	EACH_ROW (i, levels) {
		take(1, SIZE_MAX);
		assert_int_equal(sub_level(sub), levels[i]);
		assert_int_equal(sub_is_current(sub), levels[i] < SUB_HIGH);
		assert_int_equal(wakes, i);
	}
	sub_configure(sub, "", 1);
	assert_int_equal(sub_level(sub), SUB_FULL);
	check("a10", "!a1 !a3 !a5 !a7 !a9 a10");
}

SUB_TEST(queue_keeps_its_order_when_it_wraps_and_grows)
{
	const char *many = "b1 b2 b3 b4 b5 b6 b7 b8 b9 c1 c2 c3 c4 c5 c6 c7 c8";

	subscribe((struct sub_options){ 0 });
	check("a1 a2 a3", "a1 a2 a3");
	check(many, many);
}

SUB_TEST(read_splits_a_batch_at_the_byte_limit)
{
	subscribe((struct sub_options){ .max_bytes = 1 });
	put("a1-9");
	take(32, 0);
	take(1, 1200);
	check("", "a1 a2-4 a5-9");
	assert_int_equal(sub_level(sub), SUB_LOW);
}

SUB_TEST(adjacent_gaps_merge_if_run_and_cause_are_the_same)
{
	subscribe((struct sub_options){ .checkpoint = true });
	check("!a1* !a2-3* !a4 !a5 !b6 -b7 -b8", "!a1-3* !a4-5 !b6 -b7-8");
	assert_int_equal(sub_evicted(sub), 3);
}

/* One batch of run a, with a one-letter topic for each message. */
static void put_topics(const char *topics)
{
	struct msg_message m = { .origin = other_run(1),
				 .data = (const uint8_t *)"" };
	struct sub_event e = { .range = { m.origin, 1, strlen(topics) } };
	struct batch_item items[8];
	struct buf bytes = { 0 };

	for (m.seq = 1; m.seq <= e.range.last; m.seq++) {
		m.topic = (struct plain_text){ topics++, 1 };
		assert_int_equal(codec_append(&bytes, &m, &items[m.seq - 1]),
				 ERR_OK);
	}
	e.batch =
		batch_new((uint8_t *)bytes.data, items, (uint32_t)e.range.last);
	e.batch->run = m.origin;
	e.batch->first = 1;
	sub_put(sub, &e);
	batch_release(e.batch);
	buf_free(&bytes);
}

SUB_TEST(filter_splits_a_batch_and_passes_gaps)
{
	subscribe((struct sub_options){ .filter = "x z", .checkpoint = true });
	put_topics("xzyyx");
	check("a6", "a1-2 -a3-4 a5 -a6");
	sub_configure(sub, TOPIC_FILTER_NONE, 1);
	put_topics("xxxxxxx");
	check("a8 !a9", "-a7-8 !a9");
}

SUB_TEST(finish_releases_messages_behind_holes)
{
	subscribe((struct sub_options){ .ordered = true });
	check("a1 a3 a5 b2", "a1");
	assert_true(sub_has_holes(sub));
	sub_finish(sub);
	check("", "!a2 a3 !a4 a5 !b1 b2");
	assert_false(sub_has_holes(sub));
}

static void put_unnamed(int64_t ms)
{
	sub_put(sub,
		&(struct sub_event){ .kind = SUB_CURRENT, .period.to_ms = ms });
}

static void assert_missed(int64_t from_ms, int64_t to_ms)
{
	struct sub_event e;

	assert_int_equal(sub_read(sub, &e, 1, 0), 1);
	assert_int_equal(e.kind, SUB_MISSED);
	assert_int_equal(e.period.from_ms, from_ms + WALL_MS);
	assert_int_equal(e.period.to_ms, to_ms + WALL_MS);
	assert_true(sub_is_empty(sub));
}

SUB_TEST(unnamed_runs_are_missed_only_if_active_while_away_or_behind)
{
	subscribe((struct sub_options){ 0 });
	put_unnamed(now_ms);
	now_ms += 9000;
	sub_disconnect(sub);
	now_ms += 9000;
	put_unnamed(now_ms - 8000); /* within the slack of one second */
	assert_true(sub_is_empty(sub));
	sub_disconnect(sub);
	now_ms += 9000;
	put_unnamed(now_ms - 7999);
	assert_missed(now_ms - 9000, now_ms - 7999);
	put("behind");
	assert_false(sub_is_current(sub));
	put_unnamed(++now_ms);
	assert_missed(now_ms - 1, now_ms);
}

SUB_TEST(checkpoint_restores_the_start_and_the_delivered_ranges)
{
	struct node_options o = { .taken =
					  &(struct range){ other_run(1), 1, 3 },
				  .taken_count = 1,
				  .taken_since = WALL_MS + 100,
				  .taken_ms = 200 };

	subscribe((struct sub_options){ 0 });
	pause_ms = 1000;
	assert_int_equal(sub_resume(sub, &o), ERR_OK);
	pause_ms = 0;
	assert_int_equal(sub_since_ms(sub), 100);
	check("a1-4", "a4");
	put_unnamed(5000);
	assert_missed(200, 5000);
}

SUB_TEST(queue_without_memory_reports_a_loss)
{
	subscribe((struct sub_options){ 0 });
	put("-a1"); /* the ledger needs no more memory after this */
	scarce_after(0, true);
	put("!a2");
	scarce_end();
	assert_missed(now_ms, now_ms);
}

static int64_t waited_ms(void)
{
	int64_t before = now_ms;

	sub_wait_room(sub);
	return now_ms - before;
}

SUB_TEST(source_waits_only_for_a_consumer_that_is_reading)
{
	subscribe((struct sub_options){ .max_bytes = 64 * GAP_BYTES });
	put("!a1");
	assert_int_equal(waited_ms(), 0);
	put("a2-5");
	for (int i = 0; i < 5; i++)
		assert_int_equal(waited_ms(), i < 3 ? 20 : 0);
	take(1, 0);
	assert_int_equal(waited_ms(), 20);
	put("a6-30"); /* above half, neighbors are pruned instead */
	assert_int_equal(waited_ms(), 0);
}

/* --- TTL --- */

static int64_t late_ms; /* of the last expired message */

static void note_expiry(void *count, const struct range *r, int64_t ms)
{
	*(uint64_t *)count += r->last - r->first + 1;
	late_ms = ms;
}

/* Puts messages of run a, published now by the wall clock, in one batch. */
static void put_aged(uint64_t first, uint64_t last, int64_t ttl_ms,
		     int64_t existed_ms)
{
	struct msg_message m = { .origin = other_run(1),
				 .seq = first,
				 .time_ms = clock_wall_ms(),
				 .ttl_ms = ttl_ms,
				 .data = (const uint8_t *)"" };
	struct sub_event e = { SUB_MESSAGES, .range = { m.origin, first, last },
			       .existed_ms = existed_ms,
			       .batch = batch_from(
				       m, (uint32_t)(last - first + 1)) };

	sub_put(sub, &e);
	batch_release(e.batch);
}

static void put_expiring(uint64_t first, uint64_t last, int64_t ttl_ms)
{
	put_aged(first, last, ttl_ms, INT64_MAX);
}

SUB_TEST(proven_age_expires_a_message_whatever_the_wall_clock_says)
{
	uint64_t expired = 0;

	subscribe((struct sub_options){ 0 });
	sub_observe_expiry(sub, note_expiry, &expired);
	put_aged(1, 1, 100, now_ms - 130);
	put_aged(2, 2, 100, now_ms - 99);
	put_aged(3, 3, 0, now_ms - 130);
	check("", "-a1 a2 a3");
	assert_int_equal(expired, 1);
	assert_int_equal(late_ms, 30);
	put_aged(4, 4, 100, now_ms - 99);
	now_ms += 1;
	check("", "-a4");
}

SUB_TEST(each_message_is_checked_for_expiry_when_it_is_read)
{
	uint64_t expired = 0;

	subscribe((struct sub_options){ 0 });
	sub_observe_expiry(sub, note_expiry, &expired);
	put_expiring(1, 3, 100);
	put("a4-5");
	now_ms += 99;
	take(1, SIZE_MAX);
	now_ms += 1;
	take(1, SIZE_MAX);
	assert_transcript("a1 -a2");
	now_ms += 30;
	while (!sub_is_empty(sub))
		take(32, SIZE_MAX);
	assert_transcript("-a3 a4-5");
	assert_int_equal(expired, 2);
	assert_int_equal(late_ms, 30);
	assert_int_equal(sub_level(sub), SUB_LOW);
}

SUB_TEST(expired_message_leaves_no_gap_for_an_ordered_consumer)
{
	subscribe((struct sub_options){ .ordered = true });
	check("a1", "a1");
	put_expiring(2, 2, 100);
	now_ms += 100;
	check("", "-a2");
	check("a3", "a3");
	assert_true(sub_is_empty(sub));
}

SUB_TEST(message_that_waits_after_it_was_read_expires_once)
{
	uint64_t expired = 0;
	struct sub_event e;

	subscribe((struct sub_options){ 0 });
	sub_observe_expiry(sub, note_expiry, &expired);
	put_expiring(1, 1, 100);
	now_ms -= 1000; /* the publisher's clock is ahead */
	assert_int_equal(sub_read(sub, &e, 1, SIZE_MAX), 1);
	now_ms += 1099;
	sub_expire(sub, &e);
	assert_int_equal(e.kind, SUB_MESSAGES);
	now_ms += 1;
	sub_expire(sub, &e);
	sub_expire(sub, &e);
	assert_int_equal(e.kind, SUB_SKIPPED);
	assert_null(e.batch);
	assert_int_equal(expired, 1);
}
