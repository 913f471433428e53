/* Collects received Messages into batches: consecutive ones of one run, with
 * the same flags, hops and signer. Pure; one thread at a time. */
#ifndef WIRE_GATHER_H
#define WIRE_GATHER_H

#include "wire/batch.h"

/* The most Messages in one batch; enough for a full read of 256-byte lines. */
#define GATHER_MAX 704

struct gather {
	const uint8_t *start;   /* the first frame, in the receive buffer */
	uint32_t n;             /* the number of frames collected so far */
	struct frame_head head; /* the first frame's header, as received */
	struct identity run;
	uint64_t first;
	/* The signer's public key; NULL if the messages are unsigned or
	 * unverified. */
	const char *key;
	bool signs_topics, expires;
	struct batch_item items[GATHER_MAX + 1];
};

/* Adds the Message m, which was decoded from that frame. Returns false if it
 * does not fit the current batch; call gather_take and try again. */
bool gather_add(struct gather *g, const uint8_t *frame,
		const struct frame_head *head, const struct msg_message *m);
/* Returns the batch, ready to be forwarded, and empties g. The hops are
 * incremented, and all flags are cleared except FRAME_SPREAD on a run's first
 * message. Returns NULL when out of memory. */
struct batch *gather_take(struct gather *g);

#endif
