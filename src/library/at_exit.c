/* Flushes the handles that are still open when the process exits. */
#include "io/clock.h"
#include "library/open_handles.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#define EXIT_MS 1900

/* No call is left to return it, and the log function's context may be gone. */
static void report(int rc)
{
	if (rc < 0)
		dprintf(STDERR_FILENO, "seedpeer: flush at exit: %s\n",
			seedpeer_error());
}

static int finish_by(seedpeer_task *task, int64_t deadline_ms)
{
	struct pollfd fd = { seedpeer_task_fd(task), POLLIN, 0 };

	while (poll(&fd, 1, clock_left(deadline_ms)) < 0 && errno == EINTR)
		;
	return seedpeer_finish(task, NULL);
}

/* Uses tasks because a signal handler may call exit while this thread holds a
 * lock of the handle. */
static void flush_all(seedpeer *first)
{
	int64_t deadline_ms = clock_ms() + EXIT_MS;

	for (seedpeer *p = first; p != NULL; p = p->next_open)
		if (p->has_sent)
			report(seedpeer_begin(p, SEEDPEER_LAST_FLUSH, NULL, -1,
					      &p->exit_task));
	for (seedpeer *p = first; p != NULL; p = p->next_open)
		if (p->exit_task != NULL)
			report(finish_by(p->exit_task, deadline_ms));
}

/* Runs after the program's atexit functions. */
__attribute__((destructor)) static void flush_at_exit(void)
{
	open_handles_visit(flush_all);
}
