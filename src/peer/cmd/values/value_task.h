/* Shared code of the `peer` commands for values and files.
 *
 * value_task_run creates a client of the local daemon
 * (engine/client/value_client.c), and calls the command: value_read.c reads,
 * value_write.c and value_import.c write. A write then waits for other members
 * if the options ask for it. value_task_report_result turns each result into a
 * message and an exit status, and value_hints.c points out likely mistakes.
 *
 * A failed confirmation does not undo the write. A large import takes several
 * requests, so a failure can leave its first keys written. */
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
int value_task_report_result(const struct value_result *r, const char *key);
/* Returns whether the last warning said that a write is only queued locally. */
bool value_task_was_queued(void);
/* Writes the buffer to stdout, and frees it. Returns -1 on success, and
 * otherwise the exit status, which is EXIT_DONE for a closed pipe. */
int value_task_print(struct buf *b, bool flush);

#endif
