/* Finds where a part of a file lies in an older version, from samples that were
 * taken there at regular intervals (R29). Pure. */
#ifndef CORE_ANCHORS_H
#define CORE_ANCHORS_H

#include "wire/message.h"

#define ANCHOR_BYTES 64
#define ANCHOR_BITS 15

struct anchors {
	uint64_t stride; /* sample i lies at i * stride */
	struct anchor {
		uint32_t check;
		int32_t number; /* i + 1; 0: none; -1: it occurs twice */
	} table[1 << ANCHOR_BITS];
};

/* Prepares a zeroed struct for a file of that size. Returns how many samples to
 * add. */
uint32_t anchors_begin(struct anchors *a, uint64_t size);
void anchors_add(struct anchors *a, uint32_t i,
		 const uint8_t sample[ANCHOR_BYTES]);
/* Sets *at to where `data` would begin in the older version, which may be
 * outside it. Only the first `length` bytes count, if they have a sample.
 * Returns false if none of the data has one. */
bool anchors_locate(const struct anchors *a, struct bytes data, size_t length,
		    int64_t *at);

#endif
