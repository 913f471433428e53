/* The waits of a publisher, in a form that a task can cancel. Each returns 0 or
 * a failure; cancel may be NULL. */
#ifndef LIBRARY_MESSAGES_H
#define LIBRARY_MESSAGES_H

#include "library/handle.h"

int messages_flush(seedpeer *p, int timeout_ms, const atomic_bool *cancel);
int messages_wait_room(seedpeer *p, const atomic_bool *cancel);
/* Ignores a stop. The failure counts the unconfirmed messages. */
int messages_last_flush(seedpeer *p, int64_t deadline_ms);

#endif
