/* Publishes single messages for a thread that must not block, and acknowledges
 * them like those of local clients. Only that thread calls these functions; a
 * worker commits the waiting messages in batches. */
#ifndef GATEWAY_HTTP_POSTS_H
#define GATEWAY_HTTP_POSTS_H

#include "io/os/pool.h"
#include "engine/member/publisher.h"

#define POST_WAIT_MS 10000

enum post_state {
	POST_WAITING,
	POST_PUBLISHING, /* the worker reads it */
	POST_PUBLISHED,
	POST_ACKNOWLEDGED,
	POST_FAILED /* it was not published */
};

struct post {
	enum post_state state;
	const char *obstacle; /* WAITING, FAILED: the reason; static */
	struct hash id;
	struct identity origin;
	uint64_t seq;
	bool queued;  /* acknowledged by the disk alone, or during an outage */
	bool unsaved; /* by a neighbor alone, because the journal fails */
	bool clock_off; /* only with a TTL: see hub_clock_is_off */
	/* Private: */
	bool released;
	struct post *next;
	struct line line;
	char bytes[];
};

struct posts;

/* The worker writes to the eventfd when a step is due. NULL: out of memory. */
struct posts *posts_new(struct member *me, struct pool *pool, int wake_fd);
/* Frees all posts, after the pool has been joined. Accepts NULL. */
void posts_free(struct posts *s);
/* Copies a valid line. NULL: out of memory. */
struct post *posts_add(struct posts *s, const struct line *line);
/* Gives up a post. If it is still waiting, it will never be published. */
void post_release(struct post *p);
/* Advances all posts. Returns whether any are left; then call it again when the
 * node or the journal changes, and several times a second. */
bool posts_step(struct posts *s, bool stopping);

#endif
