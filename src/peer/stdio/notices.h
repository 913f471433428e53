/* Carries lines from any thread to the prompt, which shows them between
 * commands. A pipe holds them, so posting takes no lock and never blocks. */
#ifndef PEER_STDIO_NOTICES_H
#define PEER_STDIO_NOTICES_H

#include "base/buf.h"
#include "engine/member/member.h"

/* The prompt reports the return of this many dead neighbors, the latest ones.
 * The number is not tuned. */
#define NOTICES_DEAD_MAX 32

struct notices {
	bool open; /* if false, the pipe is closed, and lines are dropped */
	int fds[2];
	/* A ring of the neighbors that the prompt has called dead, and the slot
	 * for the next one. A neighbor's slot is zeroed when it returns. The
	 * lock node.mu guards both. */
	struct addr dead[NOTICES_DEAD_MAX];
	size_t next_dead;
};

/* Creates the pipe. If that fails, q->open is false, and the other functions do
 * nothing. */
void notices_open(struct notices *q);
/* Queues a line for the prompt if `n` reports a dead neighbor, or a new link to
 * one that it has called dead. Drops the line if the pipe is full. */
void notices_post(struct notices *q, const struct news *n);
/* Queues a line for the prompt that says that the peer has joined, or why it
 * cannot, and what to change in the configuration file `path` (which may be
 * NULL). */
void notices_post_join(const struct notices *q, const struct join_news *n,
		       const struct config *c, const char *path);
/* Returns the descriptor that is readable while lines wait, or -1. */
int notices_fd(const struct notices *q);
/* Appends the waiting lines to *out. */
void notices_take(const struct notices *q, struct buf *out);
void notices_close(struct notices *q);

#endif
