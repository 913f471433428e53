#include "engine/client/backlog.h"

#include "test.h"

#include "io/os/clock.h"
#include "wire/codec.h"

static struct backlog b;

/* One message for each letter. */
static void add(const char *letters)
{
	for (; *letters != '\0'; letters++)
		assert_int_equal(
			backlog_add(&b, &(struct line){ .text = letters,
							.bytes = 1 }),
			ERR_OK);
}

static void expect_sent(const char *letters)
{
	static const char field[] = "\"data\":\"";
	struct buf out = { 0 }, got = { 0 };

	backlog_send(&b, &out);
	for (size_t i = 0; i + sizeof field < out.len; i++)
		if (memcmp(out.data + i, field, sizeof field - 1) == 0)
			buf_char(&got, out.data[i + sizeof field - 1]);
	assert_string_equal(buf_text(&got), letters);
	buf_free(&out);
	buf_free(&got);
}

static bool receipt(enum receipt_state state, uint64_t run, uint64_t first,
		    uint64_t last)
{
	return backlog_apply_receipt(
		&b, state,
		&(struct range){ { .incarnation = run }, first, last });
}

/* a b c are 11 to 13, d e are 21 and 22, f has no number yet. */
static int set_up(void **state)
{
	(void)state;
	b = (struct backlog){ 0 };
	add("abcdef");
	expect_sent("abcdef");
	return !receipt(RECEIPT_NUMBERED, 1, 11, 13) ||
	       !receipt(RECEIPT_NUMBERED, 1, 21, 22);
}

static int tear_down(void **state)
{
	(void)state;
	backlog_free(&b);
	return 0;
}

TEST_WITH(only_unconfirmed_messages_are_in_doubt, set_up, tear_down)
{
	receipt(RECEIPT_TAKEN, 2, 1, 99);
	assert_int_equal(b.confirmed, 0);
	receipt(RECEIPT_TAKEN, 1, 1, 21);
	assert_int_equal(b.confirmed, 4);
	assert_int_equal(backlog_unresolved_ranges(&b).n, 0);
	backlog_disconnect(&b);
	assert_int_equal(backlog_unresolved_ranges(&b).n, 1);
	assert_int_equal(backlog_unresolved_ranges(&b).v[0].first, 22);
	receipt(RECEIPT_TAKEN, 1, 22, 22);
	expect_sent("f");
}

TEST_WITH(dropped_messages_are_repeated_in_order, set_up, tear_down)
{
	backlog_disconnect(&b);
	add("g");
	receipt(RECEIPT_DROPPED, 1, 11, 11);
	receipt(RECEIPT_TAKEN, 1, 12, 13);
	backlog_disconnect(&b);
	receipt(RECEIPT_DROPPED, 1, 21, 21);
	expect_sent("");
	receipt(RECEIPT_TAKEN, 1, 22, 22);
	expect_sent("adfg");
	assert_true(receipt(RECEIPT_NUMBERED, 2, 1, 4));
	receipt(RECEIPT_DROPPED, 1, 21, 21); /* the question was repeated */
	receipt(RECEIPT_TAKEN, 2, 1, 4);
	assert_int_equal(b.confirmed, 7);
	assert_int_equal(b.frames.len, 0);
}

TEST_WITH(withdrawn_numbers_may_go_to_others, set_up, tear_down)
{
	receipt(RECEIPT_DROPPED, 1, 22, 22);
	backlog_disconnect(&b);
	receipt(RECEIPT_TAKEN, 1, 1, 99);
	expect_sent("ef");
}

TEST_WITH(more_numbers_than_messages_are_refused, set_up, tear_down)
{
	assert_false(receipt(RECEIPT_NUMBERED, 1, 23, 24));
}

TEST_WITH(message_of_unknown_fate_is_not_repeated, set_up, tear_down)
{
	backlog_disconnect(&b);
	receipt(RECEIPT_TAKEN, 1, 11, 13);
	receipt(RECEIPT_UNKNOWN, 1, 21, 22);
	assert_int_equal(b.abandoned, 2);
	expect_sent("f");
}

TEST_WITH(journal_counts_only_if_it_has_all_open_numbers, set_up, tear_down)
{
	backlog_set_journal(&b, 7);
	assert_int_equal(b.journal, 0);
	receipt(RECEIPT_TAKEN, 1, 1, 22);
	backlog_set_journal(&b, 7);
	receipt(RECEIPT_NUMBERED, 1, 23, 23);
	assert_int_equal(b.journal, 7);
	backlog_set_journal(&b, 0);
	assert_int_equal(b.journal, 0);
}

TEST_WITH(receipt_under_a_new_address_settles_earlier_numbers, set_up,
	  tear_down)
{
	struct range moved = { { 1, { .family = ADDR_V4, .port = 9 } }, 1, 22 };

	assert_true(backlog_apply_receipt(&b, RECEIPT_TAKEN, &moved));
	assert_int_equal(b.confirmed, 5);
}

/* Sends the backlog, which must be one message, and returns its time. */
static int64_t sent_time(int64_t ttl_ms)
{
	int64_t time_ms;
	struct buf out = { 0 };
	struct message m;

	backlog_send(&b, &out);
	assert_compare(out.len, >, FRAME_HEAD_BYTES);
	assert_int_equal(codec_decode(out.data + FRAME_HEAD_BYTES,
				      out.len - FRAME_HEAD_BYTES, &m, NULL),
			 ERR_OK);
	time_ms = m.message.time_ms;
	assert_int_equal(m.message.ttl_ms, ttl_ms);
	message_clear(&m);
	buf_free(&out);
	return time_ms;
}

TEST_WITH(ttl_counts_from_the_first_attempt, NULL, tear_down)
{
	int64_t before_ms = clock_wall_ms(), after_ms;

	b = (struct backlog){ 0 };
	assert_int_equal(
		backlog_add(&b, &(struct line){ .text = "", .ttl_ms = 50 }),
		ERR_OK);
	after_ms = clock_wall_ms();
	while (clock_wall_ms() == after_ms)
		continue;
	assert_in_range(sent_time(50), before_ms, after_ms);
	backlog_disconnect(&b);
	assert_in_range(sent_time(50), before_ms, after_ms);
	add("a");
	assert_int_equal(sent_time(0), 0);
}

TEST_WITH(last_message_with_a_ttl_is_noted, set_up, tear_down)
{
	assert_int_equal(b.expiring, 0);
	assert_int_equal(
		backlog_add(&b, &(struct line){ .text = "", .ttl_ms = 50 }),
		ERR_OK);
	add("h");
	assert_int_equal(b.expiring, 7);
}

/* Adds g, which is deferred, and numbers f and g with journal 7. */
static void defer_and_disconnect(void)
{
	assert_int_equal(
		backlog_add_deferred(&b, &(struct line){ .text = "g",
							 .bytes = 1,
							 .time_ms = 5 }),
		ERR_OK);
	expect_sent("g");
	receipt(RECEIPT_NUMBERED, 1, 31, 32);
	((struct range *)(void *)b.numbers.data)[2].run.addr =
		(struct addr){ .family = ADDR_V4, .port = 9 };
	b.journal = 7;
	backlog_disconnect(&b);
}

TEST_WITH(only_deferred_messages_are_copied_with_their_numbers, set_up,
	  tear_down)
{
	struct buf out = { 0 };
	struct frame_head head;
	struct message m;

	defer_and_disconnect();
	backlog_copy_deferred(&b, &out);
	assert_int_equal(
		frame_head_read((uint8_t *)out.data, FRAME_BODY_MAX, &head),
		ERR_OK);
	assert_int_equal(head.flags, FRAME_COPY);
	assert_int_equal(FRAME_HEAD_BYTES + head.body_bytes, out.len);
	assert_int_equal(codec_decode((uint8_t *)out.data + FRAME_HEAD_BYTES,
				      head.body_bytes, &m, NULL),
			 ERR_OK);
	assert_int_equal(m.message.origin.addr.port, 9);
	assert_int_equal(m.message.seq, 32);
	assert_int_equal(m.message.time_ms, 5);
	assert_int_equal(b.journal, 7);
	message_clear(&m);
	buf_free(&out);
}

TEST_WITH(an_old_daemon_cannot_prove_a_deferred_message_unsent, set_up,
	  tear_down)
{
	b.journal = 7;
	backlog_copy_deferred(&b, NULL);
	assert_int_equal(b.journal, 7);
	defer_and_disconnect();
	backlog_copy_deferred(&b, NULL);
	assert_int_not_equal(b.journal, 7);
	assert_int_not_equal(b.journal, 0);
}

TEST_WITH(an_abandoned_deferred_message_is_offered_to_the_next_daemon, set_up,
	  tear_down)
{
	struct buf first = { 0 }, later = { 0 };

	defer_and_disconnect();
	backlog_copy_deferred(&b, &first);
	receipt(RECEIPT_UNKNOWN, 1, 1, 99);
	backlog_copy_deferred(&b, NULL);
	backlog_copy_deferred(&b, &later);
	backlog_copy_deferred(&b, &later);
	assert_int_equal(later.len, first.len);
	assert_memory_equal(later.data, first.data, first.len);
	buf_free(&first);
	buf_free(&later);
}
