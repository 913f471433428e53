/* A reorder buffer: the events of one publisher's run that wait for earlier
 * messages, sorted by seq. An empty list is a NULL pointer. *bytes counts the
 * memory of all lists together. Pure. */
#ifndef CORE_HOLDBACK_H
#define CORE_HOLDBACK_H

#include "core/sub_event.h"

struct holdback;

/* Inserts a copy of the event, which keeps its messages alive. Returns false
 * when out of memory. */
bool holdback_add(struct holdback **list, uint64_t *bytes,
		  const struct sub_event *e);
/* Removes the first event if it ends at or before that seq. The caller releases
 * its batch. */
bool holdback_pop_up_to(struct holdback **list, uint64_t *bytes, uint64_t seq,
			struct sub_event *out);

#endif
