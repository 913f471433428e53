/* Reads values in the order of their keys, a few at a time, keeping only four
 * bytes per key in between. Call it from any thread that holds no lock. */
#ifndef VALUES_LISTING_H
#define VALUES_LISTING_H

#include "engine/member/member.h"

struct listing {
	/* The table slots (uint32_t) in key order; slots.failed if out of
	 * memory. */
	struct buf slots;
	size_t next;
};

/* Collects and sorts the keys that have a value now and pass the filter. The
 * caller zeroes the listing before, and frees `slots` afterwards. */
void listing_begin(struct listing *l, struct member *me, const char *filter);
/* Appends the current records of the next keys, without those that have been
 * deleted since. Returns whether more keys are left. */
bool listing_read(struct listing *l, struct member *me, struct buf *out);

#endif
