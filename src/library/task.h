/* Operations that run in the background. */
#ifndef LIBRARY_TASK_H
#define LIBRARY_TASK_H

#include "library/handle.h"

/* Starts a task that sends an RPC request to the daemon. rc is the result of
 * validating the request; if it is negative, it is returned and nothing
 * starts. */
int task_begin_rpc(seedpeer *p, const char *request, int timeout_ms, int rc,
		   seedpeer_task **task);
/* An operation that ends early once *cancel is set. It returns 0 or -errno, and
 * may leave an allocated answer in *json. */
typedef int task_job(seedpeer *p, void *arguments, const atomic_bool *cancel,
		     char **json);
/* Like task_begin_rpc, for any job. It takes ownership of the allocated
 * `arguments`, which the caller may read until seedpeer_finish. */
int task_begin_job(seedpeer *p, task_job *job, void *arguments, int rc,
		   seedpeer_task **task);
/* Waits until the operation is complete, and returns the task. */
seedpeer_task *task_await(seedpeer_task *task);

#endif
