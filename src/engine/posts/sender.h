/* The thread of a queue, which sends its posts and deletes handled ones. */
#ifndef POSTS_SENDER_H
#define POSTS_SENDER_H

#include "engine/posts/queue.h"

/* Makes a queue, and starts its thread. Returns NULL if either fails. */
struct post_queue *post_queue_add(struct post_queues *all,
				  const struct spool_name *id) NEEDS(all->mu);
/* Waits for its thread and its callers, and frees it. */
void post_queue_remove(struct post_queues *all, struct post_queue *q)
	NEEDS(all->mu);

#endif
