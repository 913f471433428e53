/* Received Messages become batches: those of one run that follow one another and
 * came the same way. Pure; one thread at a time.
 */
#ifndef WIRE_GATHER_H
#define WIRE_GATHER_H

#include "wire/batch.h"

#define GATHER_MAX                                                \
	704 /* Messages in a batch: a full read of 256-byte lines \
	     */

struct gather {
	const uint8_t *start; /* the frames, where they were received */
	uint32_t n;           /* 0: nothing is gathered */
	struct frame_head head; /* as it came, of all */
	struct identity run;
	uint64_t first;
	const char *key; /* that signed all; NULL: none, or nobody looked */
	bool signs_topics, expires;
	struct batch_item items[GATHER_MAX + 1];
};

/* A Message that was read from the body behind that header. False: it does not go
 * with those before; take them first. */
bool gather_add(struct gather *g, const uint8_t *frame,
		const struct frame_head *head, const struct msg_message *m);
/* What was gathered, ready to be sent on: one hop further, without the flag of a
 * recovery. Afterwards nothing is gathered. NULL: no memory. */
struct batch *gather_take(struct gather *g);

#endif
