/* Finds where a range of a file lies in an older version, by matching short
 * samples (*anchors*) taken from that version at regular intervals (R29). Does
 * no I/O. */
#ifndef CORE_ANCHORS_H
#define CORE_ANCHORS_H

#include "wire/message.h"

#define ANCHOR_BYTES 64
#define ANCHOR_BITS 15

struct anchors {
	uint64_t stride; /* sample i is taken at the byte offset i * stride */
	struct anchor {
		uint32_t check;
		/* The sample's index plus 1; 0 for an empty entry, and -1 if
		 * several samples have this hash. */
		int32_t number;
	} table[1 << ANCHOR_BITS];
};

/* Prepares the zeroed *a for a file of `size` bytes. Returns the number of
 * samples to pass to anchors_add. */
uint32_t anchors_begin(struct anchors *a, uint64_t size);
void anchors_add(struct anchors *a, uint32_t i,
		 const uint8_t sample[ANCHOR_BYTES]);
/* Sets *at to the offset at which `data` would begin in the older version; it
 * may lie outside that file. Searches beyond the first `length` bytes only if
 * they match no sample. Returns false if nothing matches. */
bool anchors_locate(const struct anchors *a, struct bytes data, size_t length,
		    int64_t *at);

#endif
