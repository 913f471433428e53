/* A batch is a sequence of frames, headers included, in one allocation: either
 * consecutive Messages of one run, as they were read or published together, or
 * a single frame of another type.
 *
 * The store, the outboxes and the output share the same bytes, and neighbors
 * are sent them unchanged. A batch is immutable once it is shared. The
 * reference count is atomic, and everything else is pure. */
#ifndef WIRE_BATCH_H
#define WIRE_BATCH_H

#include "base/err.h"
#include "wire/frame.h"
#include "wire/message.h"

#include <stdatomic.h>

struct batch_item {
	uint32_t at; /* offset of the frame's header */
	/* The offset of the payload in batch.bytes, or 0 if the payload is
	 * escaped or encoded there. */
	uint32_t data_at;
	/* The payload's decoded size, and the offset of its base64 text within
	 * the frame (0 if none is known). */
	uint32_t data_bytes : 24, base64_at : 8;
	/* The topic's offset within the frame, and its length. */
	uint32_t topic_at : 24, topic_bytes : 8;
};

struct batch {
	atomic_uint refs;
	uint32_t n;          /* the number of frames, at least 1 */
	uint8_t flags, hops; /* identical in every frame's header */
	/* The verified public key that signed the messages, or "". */
	char key[SIGN_KEY_TEXT + 1];
	/* The messages also have `signature2`, which covers the topic. */
	bool signs_topics;
	bool expires; /* some of the Messages may have a TTL */
	/* The publisher may ask for delivery receipts for these messages. Only
	 * the batch that is being published has this flag; slice_copy drops
	 * it. */
	bool awaited;
	/* The publisher's run, if the frames are Messages. */
	struct identity run;
	uint64_t first; /* seq of the first Message */
	uint8_t *bytes; /* the encoded frames, back to back */
	/* One item for each frame, and a last one whose `at` is the total
	 * size. */
	struct batch_item items[];
};

/* A part of a batch: the Messages with the sequence numbers first .. last, or
 * the only frame of a batch of another type. */
struct slice {
	struct batch *batch;
	uint64_t first, last;
};

/* Copies n adjacent frames, from items[0].at up to items[n].at, into a batch
 * with one reference. The caller sets the run and the header fields before it
 * shares the batch. Returns NULL when out of memory. */
struct batch *batch_new(const uint8_t *bytes, const struct batch_item *items,
			uint32_t n);
struct batch *batch_hold(struct batch *b);
/* Drops a reference, and frees the batch after the last one. Accepts NULL. */
void batch_release(struct batch *b);

static inline struct slice batch_all(struct batch *b)
{
	return (struct slice){ b, b->first, b->first + b->n - 1 };
}

static inline const struct batch_item *batch_item(const struct batch *b,
						  uint64_t seq)
{
	return &b->items[seq - b->first];
}

/* Returns the frame body of the Message with that sequence number. */
static inline const uint8_t *batch_body(const struct batch *b, uint64_t seq)
{
	return b->bytes + batch_item(b, seq)->at + FRAME_HEAD_BYTES;
}

static inline uint32_t batch_body_bytes(const struct batch *b, uint64_t seq)
{
	const struct batch_item *i = batch_item(b, seq);

	return i[1].at - i->at - FRAME_HEAD_BYTES;
}

static inline struct plain_text batch_topic(const struct batch *b, uint64_t seq)
{
	const struct batch_item *i = batch_item(b, seq);

	return (struct plain_text){
		(const char *)b->bytes + i->at + i->topic_at, i->topic_bytes
	};
}

/* Computes the id of a Message by hashing its body. The result is not
 * cached. */
struct hash batch_id(const struct batch *b, uint64_t seq);

static inline uint64_t slice_count(const struct slice *v)
{
	return v->last - v->first + 1;
}

/* Returns the size of the frames, headers included. */
static inline uint32_t slice_bytes(const struct slice *v)
{
	return batch_item(v->batch, v->last + 1)->at -
	       batch_item(v->batch, v->first)->at;
}

/* Returns whether the first message of *v passes the topic filter, and shortens
 * *v to the leading messages with the same result. */
bool slice_filter(struct slice *v, const char *filter);

/* Sets the flags and hops in all headers. The batch must not be shared yet. */
void batch_mark(struct batch *b, uint8_t flags, uint8_t hops);

/* Returns the size of the frames without their headers. */
static inline uint32_t slice_body_bytes(const struct slice *v)
{
	return slice_bytes(v) - (uint32_t)slice_count(v) * FRAME_HEAD_BYTES;
}

/* Copies the slice into a new batch with these flags and hops. If the slice is
 * a whole batch that already has them, returns a new reference to that. Returns
 * NULL when out of memory. */
struct batch *slice_copy(const struct slice *v, uint8_t flags, uint8_t hops);
/* Returns a reference to a batch with the slice's Messages, for long-term
 * storage. A slice of less than half of its batch is copied, so that it does
 * not pin the rest. Returns NULL when out of memory. */
struct batch *slice_keep(const struct slice *v);

#endif
