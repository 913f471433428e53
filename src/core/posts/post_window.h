/* The unanswered batches of one queue, and how many bytes they may have
 * (docs/protocol.md, "Posts"). Sizes are those of the handler's lines. Pure. */
#ifndef CORE_POST_WINDOW_H
#define CORE_POST_WINDOW_H

#include "wire/post_batch.h"

#define POST_WINDOW_FIRST 8192
#define POST_FLIGHTS_MAX 256U

/* A batch that has no answer yet. */
struct post_flight {
	int64_t began_ms;
	struct post_mark last;
	long long newest; /* the queue's last post at that time */
	size_t bytes;
	size_t unanswered; /* when it left, including its own */
};

/* Zero-initialize it, with POST_WINDOW_FIRST as the limit. */
struct post_window {
	size_t limit, unanswered;
	size_t delayed_bytes; /* an earlier window that met queueing; or 0 */
	int64_t delayed_ms;   /* how long its answer took */
	int64_t foreign_ms; /* queueing that a smaller window does not reduce */
	bool has_rival; /* set by the owner: an earlier queue has a backlog */
	unsigned oldest, count;
	struct post_flight flights[POST_FLIGHTS_MAX];
};

/* The delays that one answer has measured. */
struct post_trip {
	int64_t took_ms, rtt_ms;
	int64_t queued_ms; /* as TCP sees it, which excludes the handler */
};

/* Returns the limit after the answer to a batch, given its `unanswered`. */
size_t post_window_limit(size_t limit, size_t unanswered, struct post_trip t);
/* Sets that limit, but ignores queueing that this queue does not cause. */
void post_window_adapt(struct post_window *w, size_t unanswered,
		       struct post_trip t);
void post_window_add(struct post_window *w, struct post_flight f);
/* Gives up all batches, and cuts the limit to one batch. */
void post_window_reset(struct post_window *w);

/* These need a batch in flight. */
struct post_flight post_window_take_oldest(struct post_window *w);
const struct post_flight *post_window_latest(const struct post_window *w);
/* Returns whether more posts wait, and there is room to send them ahead. */
bool post_window_is_open(const struct post_window *w);

#endif
