/* Operations that run in the background. */
#ifndef LIBRARY_TASK_H
#define LIBRARY_TASK_H

#include "library/handle.h"

/* Starts a task that sends an RPC request to the daemon. rc is the result of
 * validating the request; if it is negative, it is returned and nothing
 * starts. */
int task_begin_rpc(seedpeer *p, const char *request, int timeout_ms, int rc,
		   seedpeer_task **task);
/* Waits until the operation is complete, and returns the task. */
seedpeer_task *task_await(seedpeer_task *task);

#endif
