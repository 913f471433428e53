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
	/* Offset of the user's data if the body has it verbatim, or 0. */
	uint32_t data_at;
	uint32_t data_bytes : 24, base64_at : 8; /* as in struct msg_message */
	uint32_t topic_at : 24, topic_bytes : 8; /* counted from `at` */
};

struct batch {
	atomic_uint refs;
	uint32_t n;                  /* frames, at least 1 */
	uint8_t flags, hops;         /* as all the headers have them */
	char key[SIGN_KEY_TEXT + 1]; /* their verified signer, or "" */
	bool signs_topics;           /* they also have signature2 */
	bool expires;                /* some of the Messages may have a TTL */
	bool awaited;                /* its publisher may ask for receipts */
	struct identity run;         /* of Messages; unused for other types */
	uint64_t first;              /* seq of the first Message */
	uint8_t *bytes;              /* the frames */
	struct batch_item items[];   /* n, and one that marks the end */
};

/* Messages first .. last of a batch, or its only frame. */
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
void batch_release(struct batch *b); /* accepts NULL */

static inline struct slice batch_all(struct batch *b)
{
	return (struct slice){ b, b->first, b->first + b->n - 1 };
}

static inline const struct batch_item *batch_item(const struct batch *b,
						  uint64_t seq)
{
	return &b->items[seq - b->first];
}

/* The body of a Message, and its size. */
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

/* Cuts *v to its leading messages that all pass the filter (base/topic.h), or
 * all fail it. Returns whether they pass. */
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
