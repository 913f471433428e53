/* Frames that travel as one piece of memory, headers included: Messages of one
 * run that follow one another, as a read brought them or a user said them; or a
 * single frame of another type.
 *
 * Messages are worked with by the batch: the store, the outboxes and the output
 * hold the same bytes, and a neighbor is sent them as they lie here. Constant
 * once it is shared. Counting is atomic; everything else is pure. Any thread.
 */
#ifndef WIRE_BATCH_H
#define WIRE_BATCH_H

#include "base/err.h"
#include "wire/frame.h"
#include "wire/message.h"

#include <stdatomic.h>

struct batch_item {
	uint32_t at; /* where its header begins, */
	/* and the user's bytes, if they stand in the body as they are; else 0 */
	uint32_t data_at;
	uint32_t data_bytes : 24, base64_at : 8; /* as in struct msg_message */
	uint32_t topic_at : 24, topic_bytes : 8; /* counted from `at` */
};

struct batch {
	atomic_uint refs;
	uint32_t n;          /* frames, at least 1 */
	uint8_t flags, hops; /* as all the headers have them */
	char key[SIGN_KEY_TEXT + 1]; /* that is known to have signed them; or ""
				      */
	bool signs_topics;           /* that key, with signature2 */
	bool expires;                /* some of the Messages may have a TTL */
	struct identity run; /* of Messages; for other types it says nothing */
	uint64_t first;      /* seq of the first Message */
	uint8_t *bytes;            /* the frames */
	struct batch_item items[]; /* n, and one more that says where they end */
};

/* Messages first .. last of a batch, or its only frame. */
struct slice {
	struct batch *batch;
	uint64_t first, last;
};

/* A copy of n frames that lie one behind the other, items[n].at bytes in all, with
 * one reference. Whose they are, and what their headers say, is to be filled in
 * before anybody else sees it. NULL: no memory. */
struct batch *batch_new(const uint8_t *bytes, const struct batch_item *items,
			uint32_t n);
struct batch *batch_hold(struct batch *b);
void batch_release(struct batch *b); /* NULL is fine */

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

/* The id of a Message; computed anew, and not cheap. */
struct hash batch_id(const struct batch *b, uint64_t seq);

static inline uint64_t slice_count(const struct slice *v)
{
	return v->last - v->first + 1;
}

/* Headers included. */
static inline uint32_t slice_bytes(const struct slice *v)
{
	return batch_item(v->batch, v->last + 1)->at -
	       batch_item(v->batch, v->first)->at;
}

/* Cuts *v to its leading messages that all pass the filter (base/topic.h), or
 * all fail it. Returns whether they pass. */
bool slice_filter(struct slice *v, const char *filter);

/* Sets flags and hops of all headers, likewise. */
void batch_mark(struct batch *b, uint8_t flags, uint8_t hops);

/* Of the bodies alone. */
static inline uint32_t slice_body_bytes(const struct slice *v)
{
	return slice_bytes(v) - (uint32_t)slice_count(v) * FRAME_HEAD_BYTES;
}

/* The same Messages in a batch of their own, with these flags and hops; one that
 * is so already is held instead. NULL: no memory. */
struct batch *slice_copy(const struct slice *v, uint8_t flags, uint8_t hops);
/* The same, as they are. What is kept for long must not hold a batch many times
 * as large: a slice of less than half of one becomes a batch of its own. */
struct batch *slice_keep(const struct slice *v);

#endif
