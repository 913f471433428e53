/* A ring buffer with the latest changes to a seed's member list, numbered from
 * 0. */
#ifndef CORE_CHANGES_H
#define CORE_CHANGES_H

#include "wire/message.h"

#define CHANGES_KEPT 4096 /* entries of the ring, which takes 128 KiB */

struct change {
	uint64_t incarnation;
	struct addr addr;
	enum member_state state;
};

struct changes {
	uint64_t count; /* the number of changes ever added */
	/* Snapshots of `count` that changes_age takes: `aging` at aged_ms, and
	 * `old` one interval earlier. */
	uint64_t old, aging;
	int64_t aged_ms;
	struct change ring[CHANGES_KEPT];
};

void changes_add(struct changes *c, const struct identity *id,
		 enum member_state state);
/* Updates c->old, the number of changes that are known to be at least age_ms
 * old. Call it often. */
void changes_age(struct changes *c, int64_t now_ms, int64_t age_ms);
/* Reads change number *at, or the oldest if that one is overwritten, and
 * advances *at. Returns false at the end. */
bool changes_next(const struct changes *c, uint64_t *at,
		  struct member_record *out);

#endif
