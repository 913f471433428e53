/* The client, output and errors that all tasks for values and files share. */
#ifndef PEER_CMD_VALUE_TASK_H
#define PEER_CMD_VALUE_TASK_H

#include "engine/client/value_client.h"
#include "io/settings/options.h"

/* Runs the task with a client of the daemon, and returns its exit status. */
int value_task_run(struct options *o,
		   int (*task)(struct value_client *c, struct options *o));
/* Prints an error, which may contain a path, and returns EXIT_FAILED. `what`
 * may be empty. */
int value_task_fail(const char *what, const char *why);
/* Prints the result's warning or error, and returns its exit status. */
int value_task_conclude(const struct value_result *r, const char *key);
/* Returns whether the last warning was about a queued write. */
bool value_task_was_queued(void);
/* Writes and frees the buffer. Returns -1 while stdout works, and otherwise the
 * exit status. A reader that has left is no error. */
int value_task_print(struct buf *b, bool flush);

#endif
