/* The last failure of each thread, as seedpeer_error returns it. */
#ifndef LIBRARY_FAILURE_H
#define LIBRARY_FAILURE_H

#include "base/buf.h"

/* Records the error text and returns -number. */
int failure(int number, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Records the error text for e, and returns the matching -errno; 0 for
 * ERR_OK. */
int failure_of(enum err e);
/* Converts an error of seedpeer_start to -errno, and records *why as its text.
 * Frees *why. */
int failure_of_start(enum err e, struct buf *why);
/* Writes to stderr, without allocating and without raising SIGPIPE. */
void failure_print(const char *when, const char *text);

#endif
