/* Operations that run in the background. */
#ifndef LIBRARY_TASK_H
#define LIBRARY_TASK_H

#include "library/handle.h"

/* Begins ask_call, unless rc, the result of checking the call, is a failure. */
int task_begin_call(seedpeer *p, const char *request, int timeout_ms, int rc,
		    seedpeer_task **task);
/* Waits until the operation is complete, and returns the task. */
seedpeer_task *task_await(seedpeer_task *task);

#endif
