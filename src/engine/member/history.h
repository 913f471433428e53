/* The last messages, for the prompt's `2`. Any thread. */
#ifndef MEMBER_HISTORY_H
#define MEMBER_HISTORY_H

#include "io/os/thread.h"
#include "wire/batch.h"

#define HISTORY_MAX 100

struct history_entry {
	struct slice v; /* a reference to its batch */
	bool sent;      /* by this peer */
	int64_t wall_ms;
};

struct history {
	struct mutex mu;
	/* (mu) count of them from first on, with so many messages */
	struct history_entry ring[HISTORY_MAX];
	unsigned first, count;
	uint64_t messages;
};

void history_init(struct history *h);
void history_free(struct history *h);
/* Messages that came or were sent at that time. */
void history_add(struct history *h, const struct slice *v, bool sent,
		 int64_t wall_ms);
/* One message each, oldest first, with a reference for the caller; returns how
 * many. */
unsigned history_copy(struct history *h, struct history_entry out[HISTORY_MAX]);

#endif
