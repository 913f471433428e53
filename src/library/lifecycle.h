/* The end of a handle, which tasks and the exit of the process share. */
#ifndef LIBRARY_LIFECYCLE_H
#define LIBRARY_LIFECYCLE_H

#include "library/handle.h"

/* An abandoned task may outlast seedpeer_free. The last release frees. */
void life_retain(seedpeer *p);
void life_release(seedpeer *p);
/* The flush of seedpeer_free, also for a stopped handle. All calls share one
 * deadline. 0 or a failure. */
int life_last_flush(seedpeer *p);

#endif
