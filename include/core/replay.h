/* Sorts the backlog of a consumer by publication time, but never against the
 * seq order of a run. Pure. Zero-initialize it, add events, sort, and take
 * them.
 */
#ifndef CORE_REPLAY_H
#define CORE_REPLAY_H

#include "base/buf.h"
#include "core/sub_event.h"

struct replay {
	struct buf items;
	size_t taken;
	uint64_t section;
	uint64_t count, bytes; /* of the events that were added */
};

typedef bool replay_filter(void *ctx, const struct sub_event *e);

/* Makes room for one event. Returns false when out of memory. */
bool replay_reserve(struct replay *r);
/* After replay_reserve: adds a single message or a loss, and takes over the
 * reference to its batch. A loss has time 0. */
void replay_add(struct replay *r, const struct sub_event *e, int64_t time_ms);
/* Events added from now on follow the earlier ones, whatever their time. */
void replay_barrier(struct replay *r);
/* Drops the events that `keep` rejects, and sorts the others. */
void replay_sort(struct replay *r, replay_filter *keep, void *ctx);
/* The caller releases the batch. Returns false if no event is left. */
bool replay_take(struct replay *r, struct sub_event *out);

#endif
