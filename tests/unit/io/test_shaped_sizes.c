/* The claim of docs/security.md: without [store] compress, replacing every
 * value within its length and alphabet changes no record's size.
 *
 * A seed fixes the shapes of some documents. Their words are filled in twice:
 * at random, and so that all guesses are right. Both versions then cross a real
 * channel, as posts, as a large post, as messages and as values. */
#include "io/transport/packing.h"

#include "frames.h"
#include "keyed_pair.h"

#include "base/big_endian.h"
#include "base/rng.h"
#include "wire/post_batch.h"
#include "wire/record.h"

#define SEEDS 25
#define DOCUMENTS 150
#define RECORD_HEAD 4

struct source {
	struct rng shape, letters;
	bool repeats; /* all words of one alphabet are nearly equal */
};

typedef void (*wrapper)(struct source *s, struct buf *write);

/* Each alphabet has a `mark`, which keeps a word out of the earlier ones. */
static const struct {
	const char *mark, *letters;
} alphabets[] = {
	{ "7", "0123456789" },
	{ "+", "0123456789-+/TZ" },
	{ "e", "0123456789abcdef" },
	{ "_", "abcdefghijklmnopqrstuvwxyz_-/" },
	{ "Q", "0123456789abcxyzABCXYZ+/" },
	{ "!", "aZ0!#$%&'()*;<>?@^`|~" },
	{ "\xc3\xa9", "aZ0!_+" },
};

static void add_word(struct source *s, struct buf *out)
{
	size_t a = rng_below(&s->shape, sizeof alphabets / sizeof *alphabets);
	size_t n = rng_below(&s->shape, rng_below(&s->shape, 9) > 0 ? 12 : 200);
	size_t mark_at = s->repeats ? 0 : rng_below(&s->letters, n + 1);
	size_t count = s->repeats ? 1 : strlen(alphabets[a].letters);

	for (size_t i = 0; i <= n; i++)
		if (i == mark_at)
			buf_str(out, alphabets[a].mark);
		else
			buf_char(out, alphabets[a].letters[rng_below(
					      &s->letters, count)]);
}

/* Each * in a phrase becomes a word. Some phrases nearly make it a key. */
static struct buf document(struct source *s)
{
	static const char *const phrases[] = {
		"{\"token\":\"*\",\"note\":\"token=* *\"}",
		"{\"tried\":[\"*\",\"*\"], \"n\":*.*} ",
		" sshd[*]: password * from *.*\t",
		"user,*,*\n",
		"{\"a\":\"*\\\":\",\\\"*\":",
		"{\"*.*\":1}",
		"x \"*\":",
		"{\"type\":\"Values\",\"records\":\"*\"}",
		"\n\1 bytes {\"type\":\"Message\",\"origin\":\"*\",",
	};
	struct buf text = { 0 };

	for (uint64_t left = 1 + rng_below(&s->shape, 4); left > 0; left--) {
		size_t i =
			rng_below(&s->shape, sizeof phrases / sizeof *phrases);

		for (const char *c = phrases[i]; *c != '\0'; c++)
			if (*c == '*')
				add_word(s, &text);
			else
				buf_char(&text, *c);
	}
	return text;
}

static void add_masked(struct buf *batch, struct buf *write)
{
	post_batch_mask((uint8_t *)batch->data, batch->len);
	post_frame_encode(bytes_of(batch), write);
	buf_free(batch);
}

/* Every id is the expected one. A random id would add random sizes. */
static void as_posts(struct source *s, struct buf *write)
{
	struct post_batch b = { "q", "m", .after = { 8, 5 }, .last.run = 5 };
	struct buf batch = { 0 };

	post_batch_begin(&b, &batch);
	for (int i = 0; i < DOCUMENTS; i++) {
		struct buf text = document(s);
		struct post_entry p = { .time_ms = i / 3,
					.data = bytes_of(&text) };

		p.id = post_next_id(b.last, &p);
		b.line_bytes = 0; /* one long batch, for several records */
		assert_true(post_batch_add(&b, &p, POST_LINES_MAX, &batch));
		buf_free(&text);
	}
	add_masked(&batch, write);
}

/* The label is the same for all contents. Its hash has a test of its own in
 * wire/test_shapes.c. */
static void as_large_post(struct source *s, struct buf *write)
{
	static const uint8_t label[POST_LABEL_BYTES];
	struct post_entry p = { .data = { label, sizeof label } };
	struct post_batch b = { "q", "m", .last.run = 5 };
	struct buf batch = { 0 };

	post_batch_begin(&b, &batch);
	assert_true(post_batch_add(&b, &p, POST_LINES_MAX, &batch));
	post_batch_add_piece(&batch, POST_LARGE_FORMAT,
			     &(struct post_piece){ 0 });
	for (int i = 0; i < DOCUMENTS; i++) {
		struct buf text = document(s);

		buf_add(&batch, text.data, text.len);
		buf_free(&text);
	}
	add_masked(&batch, write);
}

/* JSON writes a line feed as \n, and the n would join the next word. The claim
 * is about bytes as they travel, so this leaves out what needs such escapes. */
static void as_messages(struct source *s, struct buf *write)
{
	struct msg_message m = { .origin.incarnation = 7 };
	struct batch_item items[2] = { 0 };

	assert_true(addr_parse("10.0.0.1:4000", 13, &m.origin.addr));
	for (m.seq = 1; m.seq <= DOCUMENTS; m.seq++) {
		struct buf text = document(s);

		for (size_t i = 0; i < text.len; i++)
			if ((uint8_t)text.data[i] < ' ')
				text.data[i] = ' ';
		m.data = (const uint8_t *)text.data;
		m.data_bytes = text.len;
		assert_int_equal(codec_append(write, &m, items), ERR_OK);
		buf_free(&text);
	}
}

static void as_values(struct source *s, struct buf *write)
{
	struct message m = { MSG_VALUES, .values.number = 1 };
	struct buf records = { 0 };
	struct batch *frame;

	for (uint64_t i = 0; i < DOCUMENTS; i++) {
		struct buf text = document(s);
		char key[32];

		snprintf(key, sizeof key, "pin.%06d",
			 s->repeats ? 0 : (int)rng_below(&s->letters, 1000000));
		record_add(&records,
			   &(struct record){ .key = text_of(key),
					     .writer = text_of("office"),
					     .data = bytes_of(&text),
					     .version = 1 + i / 3 });
		buf_free(&text);
	}
	m.values.records = bytes_of(&records);
	assert_int_equal(codec_encode(&m, &frame), ERR_OK);
	buf_add(write, frame->bytes, frame->items[1].at);
	batch_release(frame);
	buf_free(&records);
}

/* Sends one write, which must arrive unchanged. Returns the sizes of its
 * records as text. */
static struct buf record_sizes(wrapper wrap, enum channel_packing packing,
			       uint64_t seed, bool repeats)
{
	static const struct config keyed = { .security.key_file = "key" };
	struct buf write = { 0 }, plain = { 0 }, sizes = { 0 };
	struct source s = { .repeats = repeats };
	struct channel from, to;
	struct iovec line;
	size_t n;

	rng_init(&s.shape, seed);
	rng_init(&s.letters, ~seed);
	wrap(&s, &write);
	assert_null(packing_obstacle(&keyed));
	keyed_pair(&from, &to);
	packing_set(&from, packing);
	packing_set(&to, PACKING_EITHER);
	line = seal_bytes(&from, write.data, write.len);
	assert_compare(line.iov_len, <, write.len * 9 / 10);
	for (size_t at = 0; at < line.iov_len; at += RECORD_HEAD + n) {
		n = big_endian((uint8_t *)line.iov_base + at + 1,
			       RECORD_HEAD - 1);
		buf_fmt(&sizes, "%zu ", n);
	}
	assert_int_equal(
		channel_unpack(&to, line.iov_base, line.iov_len, &n, &plain),
		ERR_OK);
	assert_int_equal(plain.len, write.len);
	assert_memory_equal(plain.data, write.data, write.len);
	channel_free(&from);
	channel_free(&to);
	buf_free(&plain);
	buf_free(&write);
	return sizes;
}

static bool sizes_agree(wrapper wrap, enum channel_packing packing,
			uint64_t seed)
{
	struct buf wrong = record_sizes(wrap, packing, seed, false);
	struct buf right = record_sizes(wrap, packing, seed, true);
	bool agree = strcmp(buf_text(&wrong), buf_text(&right)) == 0;

	buf_free(&wrong);
	buf_free(&right);
	return agree;
}

TEST(other_values_of_the_same_shape_change_no_size)
{
	static const struct {
		wrapper wrap;
		enum channel_packing shapes;
	} rows[] = {
		{ as_posts, PACKING_QUEUE_SHAPES },
		{ as_large_post, PACKING_QUEUE_SHAPES },
		{ as_messages, PACKING_LINK_SHAPES },
		{ as_values, PACKING_LINK_SHAPES },
	};

	EACH_ROW (i, rows) {
		for (uint64_t seed = 1; seed <= SEEDS; seed++)
			if (!sizes_agree(rows[i].wrap, rows[i].shapes, seed))
				fail_msg("seed %d", (int)seed);
		/* The same comparison does notice ordinary compression. */
		assert_false(sizes_agree(rows[i].wrap, PACKING_LINK, 1));
	}
}
