/* A first-in, first-out queue of events that counts its bytes. Zero-initialize
 * it; the caller locks. */
#ifndef DELIVERY_QUEUE_H
#define DELIVERY_QUEUE_H

#include "core/sub_event.h"

struct event_queue {
	struct sub_event *v; /* a ring buffer; `cap` is a power of two */
	size_t head, n, cap;
	size_t bytes;
};

void event_queue_free(struct event_queue *q);
/* Appends the event, and keeps its own reference to the messages. Returns false
 * when out of memory. */
bool event_queue_push(struct event_queue *q, const struct sub_event *e);
/* Removes up to `max` events of about `bytes` in all, and returns their number.
 * The caller releases their batches. */
size_t event_queue_pop(struct event_queue *q, struct sub_event *out, size_t max,
		       size_t bytes);

#endif
