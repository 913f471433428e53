/* Copies one direction of a connection that a seed relays (R28). */
#ifndef IO_NET_SPLICE_H
#define IO_NET_SPLICE_H

#include <stdatomic.h>

/* Copies bytes until `from` ends, and passes the end on. Another thread copies
 * the other direction; *running counts both, and the caller decrements it. A
 * direction that is left alone ends when it is idle. Adds to *bytes. */
void splice_copy(int from, int to, const atomic_uint *running,
		 atomic_uint_fast64_t *bytes);

#endif
