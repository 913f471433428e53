/* Notes when input reaches stdin while `post` is busy with a call, which can
 * last as long as an outage. A thread waits for writes and counts the unread
 * bytes. It reads none, so a FIFO keeps them for the next `post`.
 * The arrivals belong to that thread from the start to the stop; there is no
 * lock. */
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

/* Notes what stdin holds now. `just_read` bytes have left it, but have yet to
 * be taken from the arrivals. */
void post_watch_look(struct post_arrivals *a, size_t just_read);
/* If stdin cannot be watched, lines get the time at which they are read. */
void post_watch_start(struct post_watch *w, struct post_arrivals *a);
/* Does nothing to a watch that is zeroed, or has failed to start. */
void post_watch_stop(struct post_watch *w);

#endif
