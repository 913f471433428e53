/* Copies one direction of a connection that a seed relays (R28). */
#ifndef IO_NET_SPLICE_H
#define IO_NET_SPLICE_H

#include "io/os/waker.h"

#include <stdatomic.h>

/* Copies bytes from socket `from` to socket `to` until EOF or an error, then
 * shuts `to` down. Adds their number to *bytes. Another thread copies the
 * opposite direction. *running counts both threads, and the caller decrements
 * it. Once the other has ended, this copy also ends when it is idle.
 *
 * `stop` is NULL, or watches `from`. Stopping it ends both copies, even if the
 * other side of `to` neither reads nor answers. */
void splice_copy(int from, int to, const atomic_uint *running,
		 atomic_uint_fast64_t *bytes, struct waker *stop);

#endif
