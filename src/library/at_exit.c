/* Flushes the handles that are still open when the process exits. */
#include "io/os/clock.h"
#include "library/failure.h"
#include "library/life.h"
#include "library/open_handles.h"

#include <poll.h>

#define EXIT_MS 1900

/* A signal handler may call exit while this thread holds a lock of the handle
 * or of malloc, so this thread only waits. */
static void flush_all(seedpeer *first)
{
	int64_t deadline_ms = clock_ms() + EXIT_MS;

	for (seedpeer *p = first; p != NULL; p = p->next_open)
		if (p->has_sent)
			life_begin_exit(p);
	for (seedpeer *p = first; p != NULL; p = p->next_open) {
		while (p->exit_pending && clock_ms() < deadline_ms)
			poll(NULL, 0, 1);
		if (p->exit_pending)
			failure_print("flush at exit",
				      "timed out; messages may be lost");
	}
}

/* Runs after the program's atexit functions. */
__attribute__((destructor)) static void flush_at_exit(void)
{
	open_handles_visit(flush_all);
}
