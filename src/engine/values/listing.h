/* Reads values in the order of their keys, part by part, with four bytes of
 * memory for each. Any thread that holds no lock. */
#ifndef VALUES_LISTING_H
#define VALUES_LISTING_H

#include "engine/member/member.h"

struct listing {
	struct buf slots; /* uint32_t; `failed`: out of memory */
	size_t next;
};

/* Notes the keys of users that have a value now and pass the filter. The caller
 * zeroes the listing before, and frees `slots` afterwards. */
void listing_begin(struct listing *l, struct member *me, const char *filter);
/* Appends the current records of the next keys, without those that have been
 * deleted since. Returns whether more keys are left. */
bool listing_read(struct listing *l, struct member *me, struct buf *out);

#endif
