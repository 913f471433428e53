/* Builds frames and batches for tests. */
#ifndef FRAMES_H
#define FRAMES_H

#include "test.h"

#include "wire/codec.h"

/* A frame whose body is n times the letter; returns its size. */
static inline size_t put_frame(uint8_t *at, uint8_t hops, char letter, size_t n)
{
	struct frame_head h = { .hops = hops, .body_bytes = (uint32_t)n };

	frame_head_write(&h, at);
	memset(at + FRAME_HEAD_BYTES, letter, n);
	return FRAME_HEAD_BYTES + n;
}

/* Returns such a frame as a batch. */
static inline struct batch *batch_of_frame(uint8_t hops, char letter, size_t n)
{
	struct batch_item items[2] = { { 0 } };
	uint8_t *bytes = malloc(FRAME_HEAD_BYTES + n);
	struct batch *b;

	assert_non_null(bytes);
	items[1].at = (uint32_t)put_frame(bytes, hops, letter, n);
	b = batch_new(bytes, items, 1);
	assert_non_null(b);
	b->hops = hops;
	free(bytes);
	return b;
}

/* Returns a batch of that Message and n - 1 successors with the same data. */
static inline struct batch *batch_from(struct msg_message m, uint32_t n)
{
	uint64_t first = m.seq;
	struct batch_item *items = calloc(n + 1, sizeof *items);
	struct buf bytes = { 0 };
	struct batch *b;

	assert_non_null(items);
	for (uint32_t i = 0; i < n; i++, m.seq++)
		assert_int_equal(codec_append(&bytes, &m, &items[i]), ERR_OK);
	b = batch_new((uint8_t *)bytes.data, items, n);
	assert_non_null(b);
	b->run = m.origin;
	b->first = first;
	b->expires = m.ttl_ms != 0;
	buf_free(&bytes);
	free(items);
	return b;
}

/* Returns messages first .. last of a run, all with that data. */
static inline struct batch *batch_of(const struct identity *origin,
				     uint64_t first, uint64_t last,
				     const char *text)
{
	struct msg_message m = { .origin = *origin,
				 .seq = first,
				 .data = (const uint8_t *)text,
				 .data_bytes = strlen(text) };

	return batch_from(m, (uint32_t)(last - first + 1));
}

#endif
