/* Reading from a socket with SO_RCVTIMEO in a process that may be paused. */
#ifndef IO_RECEIVE_H
#define IO_RECEIVE_H

#include <sys/types.h>

/* As recv, but never fails with EINTR. Only the first pause of the process
 * restarts the timeout; each later one counts, for a second at most. */
ssize_t receive_uninterrupted(int fd, void *bytes, size_t size, int flags);

#endif
