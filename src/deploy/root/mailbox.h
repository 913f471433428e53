/* The socket at which the worker of a command keeps its answer, so that the
 * answer survives a restart of the agent. It is abstract, which needs no room
 * on a disk, and is named after the ticket. */
#ifndef DEPLOY_MAILBOX_H
#define DEPLOY_MAILBOX_H

#include "deploy/pure/question.h"

/* These two return a socket, or -1. */
int mailbox_listen(const struct hash *ticket);
int mailbox_connect(const struct hash *ticket);
/* Sends the answer to each connection in turn, until one confirms with a byte
 * that it is published, the time is up, or stop_fd is readable. */
void mailbox_deliver(int listener, const struct buf *answer, int64_t end_ms,
		     int stop_fd);

#endif
