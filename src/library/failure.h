/* The last failure of each thread, as seedpeer_error returns it. */
#ifndef LIBRARY_FAILURE_H
#define LIBRARY_FAILURE_H

#include "base/buf.h"

/* Records the error text and returns -number. */
int failure(int number, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* The same for an error of the lower modules; 0 for ERR_OK. */
int failure_of(enum err e);
/* The same for an error of the start, with its reason in *why, which it frees.
 */
int failure_of_start(enum err e, struct buf *why);
/* Writes to stderr, without allocating and without raising SIGPIPE. */
void failure_print(const char *when, const char *text);

#endif
