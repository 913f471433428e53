/* Waits for acknowledgements and for room to send, in a form that a background
 * task can cancel. Each function returns 0 or -errno; `cancel` may be NULL. */
#ifndef LIBRARY_MESSAGES_H
#define LIBRARY_MESSAGES_H

#include "library/handle.h"

int messages_flush(seedpeer *p, int timeout_ms, const atomic_bool *cancel);
int messages_wait_room(seedpeer *p, const atomic_bool *cancel);
/* Flushes even after seedpeer_stop. On failure, the error text says how many
 * messages are unconfirmed. */
int messages_last_flush(seedpeer *p, int64_t deadline_ms);

#endif
