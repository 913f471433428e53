/* since_last and seedpeer_commit: the checkpoint of a handle. Without that
 * setting these functions do nothing. */
#ifndef LIBRARY_RESUME_H
#define LIBRARY_RESUME_H

#include "library/handle.h"

/* Reads the checkpoint, unless that is done. An embedded_prepare. */
int resume_as_member(void *handle, struct node_options *node);
/* The same after a daemon was chosen. 0 or a failure. */
int resume_as_client(seedpeer *p);
/* For the supervising thread: records the messages that need no commit. Returns
 * the time until the next call, or -1. */
int resume_tend(struct parts *parts);
/* After all threads have ended. NULL is fine. */
void resume_free(struct resume *r);

#endif
