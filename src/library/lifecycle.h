/* Reference counting and the final flush of a handle. */
#ifndef LIBRARY_LIFECYCLE_H
#define LIBRARY_LIFECYCLE_H

#include "library/handle.h"

/* A handle is reference-counted, because an abandoned task may outlast
 * seedpeer_free. The last release frees the handle. */
void lifecycle_retain_handle(seedpeer *p);
void lifecycle_release_handle(seedpeer *p);
/* Does the final flush before a handle is freed, even if it was stopped. All
 * calls on a handle share one deadline. Returns 0 or -errno. */
int lifecycle_final_flush(seedpeer *p);

#endif
