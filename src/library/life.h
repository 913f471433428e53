/* The end of a handle, which tasks and the exit of the process share. */
#ifndef LIBRARY_LIFE_H
#define LIBRARY_LIFE_H

#include "library/handle.h"

/* An abandoned task may outlast seedpeer_free. The last release frees. */
void life_retain(seedpeer *p);
void life_release(seedpeer *p);
/* The flush of seedpeer_free, also for a stopped handle. All calls share one
 * deadline. 0 or a failure. */
int life_last_flush(seedpeer *p);
/* Has another thread flush, report on stderr, and clear exit_pending. Safe in a
 * signal handler. */
void life_begin_exit(seedpeer *p);

#endif
