/* Reads from a socket with SO_RCVTIMEO. On such a socket, recv fails with EINTR
 * when the process is stopped and continued. */
#ifndef IO_RECEIVE_H
#define IO_RECEIVE_H

#include <sys/types.h>

/* Works like recv, but never fails with EINTR. The first time that the process
 * is stopped and continued, the socket's timeout restarts. Each later stop uses
 * up at most a second of it. */
ssize_t receive_uninterrupted(int fd, void *bytes, size_t size, int flags);

#endif
