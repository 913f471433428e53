/* The latest changes of a registry, numbered from 0, in a ring. */
#ifndef CORE_CHANGES_H
#define CORE_CHANGES_H

#include "wire/message.h"

#define CHANGES_KEPT 4096 /* 128 KiB */

struct change {
	uint64_t incarnation;
	struct addr addr;
	enum member_state state;
};

struct changes {
	uint64_t count; /* since the start */
	/* The count at the last two calls of changes_age that had an effect. */
	uint64_t old, aging;
	int64_t aged_ms;
	struct change ring[CHANGES_KEPT];
};

void changes_add(struct changes *c, const struct identity *id,
		 enum member_state state);
/* Advances `old` over changes that are at least age_ms old. Call it often. */
void changes_age(struct changes *c, int64_t now_ms, int64_t age_ms);
/* Reads change number *at, or the oldest if that one is overwritten, and
 * advances *at. Returns false at the end. */
bool changes_next(const struct changes *c, uint64_t *at,
		  struct member_record *out);

#endif
