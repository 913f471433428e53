/* Crashes in the way that its argument names, for test_crash_report.py. */
#include "io/os/crash.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define THREADS 8

static int *volatile nowhere;
static pthread_barrier_t together;

static void fault(void)
{
	*nowhere = 1; /* the fault */
}

/* The saved frame pointer and the return address follow the frame's address. */
static void damage_stack(void)
{
	memset(__builtin_frame_address(0), 'A', 2 * sizeof(void *));
	fault();
}

static void *fault_together(void *unused)
{
	(void)pthread_setname_np(pthread_self(), "a\nworker");
	(void)pthread_barrier_wait(&together);
	fault();
	return unused;
}

int main(int argc, char **argv)
{
	const char *how = argv[argc - 1];
	pthread_t thread;

	crash_report_install();
	if (strcmp(how, "abort") == 0)
		abort(); /* the abort */
	if (strcmp(how, "stack") == 0)
		damage_stack();
	if (strcmp(how, "jump") == 0)
		((void (*)(void))0x41414140)();
	if (strcmp(how, "threads") == 0) {
		(void)pthread_barrier_init(&together, NULL, THREADS);
		for (int i = 1; i < THREADS; i++)
			(void)pthread_create(&thread, NULL, fault_together,
					     NULL);
		(void)fault_together(NULL);
	}
	fault(); /* the call */
	return 0;
}
