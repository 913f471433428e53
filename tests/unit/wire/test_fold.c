/* The codec of folded records. io/test_packing.c has them in a channel. */
#include "wire/fold.h"

#include "frames.h"

#include "base/payload64.h"

#define ENVELOPE                                                      \
	"8 bytes {\"type\":\"Message\",\"origin\":\"10.0.0.1:4000\"," \
	"\"incarnation\":7,\"seq\":1,\"time\":5,"

static uint8_t folded[FOLD_INPUT_MAX], content[FOLD_INPUT_MAX];

/* Returns the size on the line, after checking that the bytes come back. */
static size_t carry(const void *bytes, size_t n, bool *in_records)
{
	size_t size = fold_record(bytes, n, folded, in_records);

	if (size == 0)
		return n;
	assert_int_equal(unfold_record(folded, size, content, n), n);
	assert_memory_equal(content, bytes, n);
	return size;
}

/* Frees the buffer. */
static size_t carry_alone(struct buf *b)
{
	size_t size = carry(b->data, b->len, &(bool){ false });

	buf_free(b);
	return size;
}

/* Returns the frames of 20 messages with that data. */
static struct buf messages_with(const char *data)
{
	struct identity run = { .incarnation = 1764000000123 };
	struct buf frames = { 0 };
	struct batch *b;

	assert_true(addr_parse("10.0.0.1:4000", 13, &run.addr));
	b = batch_of(&run, 1000, 1019, data);
	buf_add(&frames, b->bytes, b->items[b->n].at);
	batch_release(b);
	return frames;
}

static size_t size_of_messages(const char *data)
{
	struct buf frames = messages_with(data);

	return carry_alone(&frames);
}

static struct buf values_of(size_t bytes)
{
	struct buf frame = { 0 };

	buf_str(&frame, "8 bytes {\"type\":\"Values\",\"records\":\"");
	for (size_t i = 0; i < bytes; i++)
		content[i] = (uint8_t)(i * 37);
	payload64_add(&frame, content, bytes);
	buf_str(&frame, "\",\"round\":1}");
	return frame;
}

TEST(a_repeated_envelope_takes_a_few_bytes)
{
	/* The first envelope takes 2 bytes for each of its 100. */
	assert_in_range(size_of_messages("0123456789"), 20 * 10, 20 * 22 + 200);
}

TEST(the_size_does_not_depend_on_the_data)
{
	size_t size =
		size_of_messages("Neither base64, nor repeated: 0192837465");

	assert_int_equal(
		size_of_messages("AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"),
		size);
	assert_int_equal(
		size_of_messages("10.0.0.1:4000 1764000000123 1000 Message"),
		size);
}

TEST(data_cannot_imitate_a_pattern)
{
	char data[] = ENVELOPE "\"data\":\"x\",\"records\":\""
			       "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\"";
	size_t size = size_of_messages(data);

	for (char *p = data; *p != '\0'; p++)
		if (*p != '"')
			*p = '.';
	assert_int_equal(size_of_messages(data), size);
}

/* Another implementation may put the topic first, which is the user's text. */
TEST(an_envelope_in_another_form_is_not_folded)
{
	struct buf frames = { 0 };
	size_t n;

	for (int i = 0; i < 20; i++)
		buf_str(&frames,
			ENVELOPE "\"topic\":\"secret\",\"data\":\"x\"}");
	n = frames.len;
	assert_int_equal(carry_alone(&frames), n);
}

TEST(records_travel_as_bytes_with_any_padding)
{
	for (size_t bytes = 3000; bytes < 3003; bytes++) {
		struct buf frame = values_of(bytes);

		assert_in_range(carry_alone(&frame), bytes, bytes + 64);
	}
}

TEST(the_field_records_continues_in_the_next_record_at_any_digit)
{
	struct buf frame = values_of(3000);

	for (size_t cut = 100; cut < 104; cut++) {
		bool in_records = false;

		carry(frame.data, cut, &in_records);
		assert_true(in_records);
		assert_in_range(
			carry(frame.data + cut, frame.len - cut, &in_records),
			2900, 3000);
		assert_false(in_records);
	}
	buf_free(&frame);
}

TEST(frames_survive_a_cut_at_any_byte)
{
	struct buf frames = messages_with("a"), values = values_of(100);

	buf_add(&frames, values.data, values.len);
	for (size_t cut = 1; cut < frames.len; cut++) {
		bool in_records = false;
		size_t size = carry(frames.data, cut, &in_records);

		size += carry(frames.data + cut, frames.len - cut, &in_records);
		assert_compare(size, <, frames.len / 2);
	}
	buf_free(&values);
	buf_free(&frames);
}

TEST(a_field_that_is_no_base64_stays_as_it_is)
{
	struct buf frame = values_of(3000);
	size_t n = frame.len;

	frame.data[2000] = '=';
	assert_int_equal(carry_alone(&frame), n);
}

/* The channel marks only records that have become shorter, so the receiver
 * would take one of equal size for plain bytes. */
TEST(a_record_is_folded_only_if_that_saves_a_byte)
{
	size_t least_saved = SIZE_MAX;

	for (size_t bytes = 0; bytes < 60; bytes++) {
		struct buf frame = values_of(bytes);
		size_t size = fold_record((const uint8_t *)frame.data,
					  frame.len, folded, &(bool){ false });

		if (size > 0 && frame.len - size < least_saved)
			least_saved = frame.len - size;
		buf_free(&frame);
	}
	assert_int_equal(least_saved, 1);
}

#define UNFOLD(text, most) \
	unfold_record((const uint8_t *)(text), sizeof(text) - 1, content, most)
/* The example of docs/protocol.md. */
#define EXAMPLE                                     \
	"\xf0\x80\x02\x02\x00\x61\x01\x31\x00\x01-" \
	"\x80\x02\x01\x01\x32\x40\x01\x00\x10\x83"

TEST(each_kind_of_step_has_its_documented_meaning)
{
	assert_int_equal(UNFOLD(EXAMPLE, 9), 9);
	assert_memory_equal(content, "a1-a2ABCD", 9);
	assert_int_equal(UNFOLD(EXAMPLE "\0", 9), 9);
	assert_int_equal(UNFOLD(EXAMPLE "\0\0", 9), 9);
	assert_int_equal(UNFOLD("\xf0\x80\xff\x01\xff!", 255), 255);
	assert_memory_equal(content, (uint8_t[255]){ 0 }, 255);
}

TEST(an_invalid_record_has_no_content)
{
	assert_int_equal(UNFOLD(EXAMPLE, 8), 0);
	assert_int_equal(UNFOLD("", 999), 0);
	assert_int_equal(UNFOLD("\x28\x00\x01x", 999), 0);
	assert_int_equal(UNFOLD(EXAMPLE "\x01", 999), 0);
	assert_int_equal(UNFOLD(EXAMPLE "\x00\x02x", 999), 0);
	assert_int_equal(UNFOLD(EXAMPLE "\x40\x01xy", 999), 0);
	assert_int_equal(UNFOLD(EXAMPLE "\x80\x01", 999), 0);
	assert_int_equal(UNFOLD(EXAMPLE "\x80\x01\x01x", 999), 0);
	assert_int_equal(UNFOLD(EXAMPLE "\x81\x00\x00", 999), 0);
	assert_int_equal(UNFOLD(EXAMPLE "\xc0\x00", 999), 0);
}

TEST(a_step_takes_no_byte_from_behind_its_record)
{
	static const uint8_t cut[] = "\xf0\x00\x02xy";

	content[1] = 0;
	assert_int_equal(unfold_record(cut, 4, content, 2), 0);
	assert_int_not_equal(content[1], 'y');
}
