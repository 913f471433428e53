/* Publishes the messages of POST /v1/messages (unrelated to `peer post`) for
 * the HTTP server's thread, which must not block. Only that thread calls these
 * functions. A worker commits the waiting messages in batches, and they are
 * acknowledged like those of local clients. */
#ifndef GATEWAY_HTTP_POSTS_H
#define GATEWAY_HTTP_POSTS_H

#include "io/os/pool.h"
#include "engine/member/publisher.h"

#define POST_WAIT_MS 10000

enum post_state {
	POST_WAITING,
	POST_PUBLISHING, /* the worker thread is using the message */
	POST_PUBLISHED,
	POST_ACKNOWLEDGED,
	POST_FAILED /* the message was not published */
};

struct publish_item {
	enum post_state state;
	/* A static text that says why the message waits or has failed. */
	const char *obstacle;
	struct hash id;
	struct identity origin;
	uint64_t seq;
	/* No neighbor has the message yet, or it stays queued during an
	 * outage. */
	bool queued;
	/* the journal has failed, so the message is not on disk */
	bool unsaved;
	/* The message has a TTL, and the local clock differs from the
	 * neighbors'. */
	bool clock_off;
	/* The remaining fields are private to this module. */
	bool released;
	struct publish_item *next;
	struct line line;
	char bytes[];
};

struct publish_queue;

/* Creates the queue of messages, or returns NULL if memory runs out. The worker
 * writes to the eventfd wake_fd when publish_queue_step should be called. */
struct publish_queue *publish_queue_new(struct member *me, struct pool *pool,
					int wake_fd);
/* Frees the queue and its messages, after the pool was joined. Accepts NULL. */
void publish_queue_free(struct publish_queue *s);
/* Queues a copy of a validated message. Returns NULL if memory runs out. */
struct publish_item *publish_queue_add(struct publish_queue *s,
				       const struct line *line);
/* Lets the next step free the message. A waiting one is then never
 * published. */
void publish_queue_release(struct publish_item *p);
/* Advances all queued messages. If it returns true, some remain: call it again
 * when the node or the journal changes, and several times a second. */
bool publish_queue_step(struct publish_queue *s, bool stopping);
/* Returns the number of messages that the worker has. */
size_t publish_queue_count_publishing(const struct publish_queue *s);

#endif
