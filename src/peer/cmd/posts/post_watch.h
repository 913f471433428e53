/* Records when input reaches stdin while `peer post` is blocked in a call,
 * which can last as long as an outage. A thread waits for writes and counts the
 * unread bytes. It reads none, so a FIFO keeps them for its next reader. The
 * thread owns the arrivals, without a lock, until post_watch_stop. */
#ifndef PEER_POST_WATCH_H
#define PEER_POST_WATCH_H

#include "core/posts/post_times.h"
#include "io/os/thread.h"

struct post_watch {
	struct post_arrivals *arrivals;
	int epoll_fd, stop_fd;
	pthread_t thread;
	bool is_running;
};

/* Records the arrival of new bytes in stdin. `just_read` counts bytes that the
 * caller has read, but not yet consumed with post_arrivals_consume. */
void post_watch_sample_stdin(struct post_arrivals *a, size_t just_read);
/* Starts the thread. If that fails, lines get the time at which they are
 * read. */
void post_watch_start(struct post_watch *w, struct post_arrivals *a);
/* Stops the thread. Does nothing if `w` is zeroed, or has failed to start. */
void post_watch_stop(struct post_watch *w);

#endif
