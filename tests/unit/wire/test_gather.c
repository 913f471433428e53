#include "wire/gather.h"

#include "frames.h"
#include "scarce.h"

#define KEY_A "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
#define KEY_B "BBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBA="
#define HALF "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

/* A Message on its way. */
struct sent {
	uint64_t incarnation, seq;
	uint8_t flags, hops;
	const char *key, *text;
};

/* The bytes read from a connection: consecutive frames. */
struct stream {
	struct buf bytes;
	size_t at;      /* the next one */
	int64_t ttl_ms; /* of those that are put */
};

static void put(struct stream *s, const struct sent *v)
{
	struct msg_message m = { .origin = { .incarnation = v->incarnation,
					     .addr = { .family = ADDR_V4,
						       .port = 1 } },
				 .seq = v->seq,
				 .ttl_ms = s->ttl_ms,
				 .is_signed = v->key != NULL,
				 .key = v->key,
				 .signature = HALF HALF };
	struct batch_item items[2];

	m.data = (const uint8_t *)(v->text != NULL ? v->text : "text");
	m.data_bytes = strlen((const char *)m.data);
	m.base64 = codec_wants_base64(m.data, m.data_bytes);
	assert_int_equal(codec_append(&s->bytes, &m, items), ERR_OK);
	frame_head_mark((uint8_t *)s->bytes.data + items[0].at, v->flags,
			v->hops);
}

/* Gathers the next frame, as the reader of a link does. Returns false if it
 * does not fit the batch. */
static bool gather_next(struct gather *g, struct stream *s)
{
	const uint8_t *frame = (const uint8_t *)s->bytes.data + s->at;
	struct frame_head head;
	struct message m;
	bool goes;

	assert_int_equal(frame_head_read(frame, FRAME_BODY_MAX, &head), ERR_OK);
	assert_int_equal(
		codec_decode_frame(&head, frame + FRAME_HEAD_BYTES, &m, NULL),
		ERR_OK);
	goes = gather_add(g, frame, &head, &m.message);
	message_clear(&m);
	if (goes)
		s->at += FRAME_HEAD_BYTES + head.body_bytes;
	return goes;
}

/* --- which frames form a batch -------------------------------------------- */

TEST(messages_that_follow_one_another_go_together)
{
	static const struct sent before = { 1, 5, 0, 2, KEY_A, NULL };
	static const struct {
		struct sent next;
		bool goes;
	} cases[] = {
		{ { 1, 6, 0, 2, KEY_A, NULL }, true },
		{ { 1, 6, 0, 2, KEY_A, "\n" }, true }, /* any data */
		{ { 1, 7, 0, 2, KEY_A, NULL }, false },
		{ { 1, 5, 0, 2, KEY_A, NULL }, false },
		{ { 2, 6, 0, 2, KEY_A, NULL }, false },
		{ { 1, 6, FRAME_RECOVERY, 2, KEY_A, NULL }, false },
		{ { 1, 6, FRAME_SPREAD, 2, KEY_A, NULL }, false },
		{ { 1, 6, 0, 3, KEY_A, NULL }, false },
		{ { 1, 6, 0, 2, KEY_B, NULL }, false },
		{ { 1, 6, 0, 2, NULL, NULL }, false },
	};

	EACH_ROW (i, cases) {
		static struct gather g;
		struct stream s = { .at = 0 };
		struct batch *b;

		put(&s, &before);
		put(&s, &cases[i].next);
		assert_true(gather_next(&g, &s));
		assert_int_equal(gather_next(&g, &s), cases[i].goes);
		b = gather_take(&g);
		assert_int_equal(b->n, 1 + cases[i].goes);
		assert_int_equal(b->first, 5);
		assert_int_equal(b->run.incarnation, 1);
		assert_string_equal(b->key, KEY_A);
		batch_release(b);
		if (!cases[i].goes) /* it begins the next batch */
			assert_true(gather_next(&g, &s));
		batch_release(cases[i].goes ? NULL : gather_take(&g));
		buf_free(&s.bytes);
	}
}

TEST(batch_expires_if_any_of_its_messages_does)
{
	static struct gather g;

	for (uint64_t expiring = 1; expiring <= 4; expiring++) {
		struct stream s = { .at = 0 };
		struct batch *b, *copy;

		for (uint64_t seq = 1; seq <= 3; seq++) {
			s.ttl_ms = seq == expiring ? 9 : 0;
			put(&s, &(struct sent){ .incarnation = 1, .seq = seq });
		}
		while (s.at < s.bytes.len)
			assert_true(gather_next(&g, &s));
		b = gather_take(&g);
		copy = slice_copy(&(struct slice){ b, 1, 3 }, 0, 1);
		assert_int_equal(b->expires, expiring <= 3);
		assert_int_equal(copy->expires, b->expires);
		for (uint64_t seq = 1; seq <= 3; seq++)
			assert_int_equal(
				codec_read_ttl(copy, seq, &(int64_t){ 0 }),
				seq == expiring ? 9 : 0);
		batch_release(copy);
		batch_release(b);
		buf_free(&s.bytes);
	}
}

/* Another frame came between them, so they are not contiguous. */
TEST(only_frames_that_adjoin_go_together)
{
	static const struct sent five = { .incarnation = 1, .seq = 5 };
	static const struct sent six = { .incarnation = 1, .seq = 6 };
	static const struct sent other = { .incarnation = 9, .seq = 1 };
	static struct gather g;
	struct stream s = { .at = 0 };

	put(&s, &five);
	put(&s, &other);
	put(&s, &six);
	assert_true(gather_next(&g, &s));
	s.at = s.bytes.len / 3 * 2;
	assert_false(gather_next(&g, &s));
	batch_release(gather_take(&g));
	buf_free(&s.bytes);
}

TEST(a_batch_has_a_limit)
{
	static struct gather g;
	struct stream s = { .at = 0 };
	struct batch *b;

	for (uint64_t seq = 1; seq <= GATHER_MAX + 1; seq++)
		put(&s, &(struct sent){ 1, seq, 0, 0, NULL, NULL });
	for (unsigned i = 0; i < GATHER_MAX; i++)
		assert_true(gather_next(&g, &s));
	assert_false(gather_next(&g, &s));
	b = gather_take(&g);
	assert_int_equal(b->n, GATHER_MAX);
	batch_release(b);
	assert_true(gather_next(&g, &s));
	b = gather_take(&g);
	assert_int_equal(b->first, GATHER_MAX + 1);
	assert_string_equal(b->key, "");
	batch_release(b);
	buf_free(&s.bytes);
}

/* --- the resulting batch -------------------------------------------------- */

/* R8: only a first message is spread, and the recovery flag is cleared. */
TEST(they_are_ready_to_go_a_hop_further)
{
	static const struct {
		uint64_t seq;
		uint8_t flags, hops, flags_then, hops_then;
	} cases[] = {
		{ 1, FRAME_SPREAD, 0, FRAME_SPREAD, 1 },
		{ 1, FRAME_SPREAD | FRAME_RECOVERY, 7, FRAME_SPREAD, 8 },
		{ 1, FRAME_RECOVERY, 254, 0, 255 },
		{ 2, FRAME_SPREAD, 255, 0, 255 },
		{ 2, FRAME_RECOVERY, 3, 0, 4 },
	};

	EACH_ROW (i, cases) {
		static struct gather g;
		struct stream s = { .at = 0 };
		struct frame_head h;
		struct batch *b;

		for (uint64_t k = 0; k < 3; k++)
			put(&s,
			    &(struct sent){ 1, cases[i].seq + k, cases[i].flags,
					    cases[i].hops, NULL, NULL });
		while (s.at < s.bytes.len && gather_next(&g, &s))
			;
		b = gather_take(&g);
		assert_int_equal(b->n,
				 (cases[i].flags & FRAME_SPREAD) != 0 ? 1 : 3);
		assert_int_equal(b->flags, cases[i].flags_then);
		assert_int_equal(b->hops, cases[i].hops_then);
		for (uint32_t k = 0; k < b->n; k++) {
			assert_int_equal(
				frame_head_read(b->bytes + b->items[k].at,
						FRAME_BODY_MAX, &h),
				ERR_OK);
			assert_int_equal(h.flags, cases[i].flags_then);
			assert_int_equal(h.hops, cases[i].hops_then);
		}
		batch_release(b);
		buf_free(&s.bytes);
	}
}

/* The data is then read from there without parsing again. */
TEST(it_is_known_where_data_stands_as_it_is)
{
	static const struct {
		const char *text;
		bool stands;
	} cases[] = { { "plain", true },       { "", true },
		      { "two\nlines", false }, { "\xff", false },
		      { "z\xc3\xbc", true },   { "say \"hi\"", false } };
	static struct gather g;
	struct stream s = { .at = 0 };
	struct batch *b;

	EACH_ROW (i, cases)
		put(&s, &(struct sent){ 1, 3 + i, 0, 0, NULL, cases[i].text });
	EACH_ROW (i, cases)
		assert_true(gather_next(&g, &s));
	b = gather_take(&g);
	memset(s.bytes.data, 0, s.bytes.len); /* the inbox is reused */
	EACH_ROW (i, cases) {
		struct message m;
		size_t n;
		const uint8_t *data = codec_data(b, 3 + i, &n, &m);

		assert_int_equal(b->items[i].data_at > 0, cases[i].stands);
		assert_int_equal(n, strlen(cases[i].text));
		assert_memory_equal(data, cases[i].text, n);
		message_clear(&m);
	}
	batch_release(b);
	buf_free(&s.bytes);
}

TEST(without_memory_they_are_gone_and_the_next_can_come)
{
	static struct gather g;
	struct stream s = { .at = 0 };
	struct batch *b;

	put(&s, &(struct sent){ 1, 5, 0, 0, NULL, NULL });
	put(&s, &(struct sent){ 1, 6, 0, 0, NULL, NULL });
	assert_true(gather_next(&g, &s));
	scarce_after(0, false);
	assert_null(gather_take(&g));
	assert_int_equal(scarce_end(), 1);
	assert_true(gather_next(&g, &s));
	b = gather_take(&g);
	assert_int_equal(b->first, 6);
	assert_int_equal(b->n, 1);
	batch_release(b);
	buf_free(&s.bytes);
}
