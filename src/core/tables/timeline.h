/* When the messages of one run were published, on this node's clock.
 *
 * A stamp says that all messages up to a seq existed at a certain time. That is
 * an upper bound, so stamps from several sources can be merged, and a dropped
 * stamp can only make messages look newer. Beyond STAMPS_MAX, stamps are
 * thinned so that their spacing grows with their age. Pure; zero-initialize it.
 */
#ifndef CORE_TIMELINE_H
#define CORE_TIMELINE_H

#include "wire/message.h"

struct timeline {
	struct stamp *v; /* ascending in both seq and time */
	uint8_t n, cap;
};

void timeline_free(struct timeline *t);
/* Records that all messages up to m.seq existed at m.ms. When out of memory, it
 * drops an older stamp, or else the new one. */
void timeline_add(struct timeline *t, struct stamp m);
/* Returns the stamp with the highest seq, or one with seq 0 if there is
 * none. */
struct stamp timeline_newest_stamp(const struct timeline *t);
/* Returns the highest seq known to be published before that time, or 0. */
uint64_t timeline_last_seq_before(const struct timeline *t, int64_t ms);
/* Returns the first stamp at or above the seq, which bounds when that message
 * was published. If there is none, the result's time is INT64_MAX. */
struct stamp timeline_at(const struct timeline *t, uint64_t seq);

#endif
