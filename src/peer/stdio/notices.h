/* Carries lines from any thread to the prompt, which shows them between
 * commands. A pipe holds them, so posting takes no lock and never blocks. */
#ifndef PEER_STDIO_NOTICES_H
#define PEER_STDIO_NOTICES_H

#include "base/buf.h"
#include "engine/member/member.h"

struct notices {
	bool open; /* otherwise all functions do nothing */
	int fds[2];
};

/* Stays closed if there are no descriptors. */
void notices_open(struct notices *q);
/* Posts a line if a neighbor has died; drops it if the pipe is full. */
void notices_post(const struct notices *q, const struct news *n);
/* Posts the cause, and what to change in the file at `path`, if there is one.
 */
void notices_post_join(const struct notices *q, const struct join_news *n,
		       const struct config *c, const char *path);
/* Returns the descriptor that is readable while lines wait, or -1. */
int notices_fd(const struct notices *q);
/* Appends the waiting lines to *out. */
void notices_take(const struct notices *q, struct buf *out);
void notices_close(struct notices *q);

#endif
