#include "client/input.h"

#include "io/os/files.h"

#include <errno.h>
#include <sys/epoll.h>

void input_init(struct input *in)
{
	in->events_fd = in->waiters_fd = in->supervisor_fd = in->socket = -1;
	mutex_init(&in->mu);
}

void input_free(struct input *in)
{
	files_close(in->waiters_fd);
	files_close(in->supervisor_fd);
	mutex_destroy(&in->mu);
}

static bool add(int set, int fd, uint32_t events)
{
	struct epoll_event e = { events, { .fd = fd } };

	return epoll_ctl(set, EPOLL_CTL_ADD, fd, &e) == 0 || errno == EEXIST;
}

/* Puts the socket into both sets. Linux wakes exclusive sets in the order of
 * addition, and stops at the first one that has a waiting thread. Any other
 * order would only cost the wake-up that this one saves. */
static bool share(struct input *in, int socket)
{
	if (in->waiters_fd < 0)
		in->waiters_fd = epoll_create1(EPOLL_CLOEXEC);
	if (in->supervisor_fd < 0)
		in->supervisor_fd = epoll_create1(EPOLL_CLOEXEC);
	if (!add(in->waiters_fd, in->events_fd, EPOLLIN) ||
	    !add(in->waiters_fd, socket, EPOLLIN | EPOLLEXCLUSIVE))
		return false;
	if (add(in->supervisor_fd, socket, EPOLLIN | EPOLLEXCLUSIVE)) {
		in->socket = socket;
		return true;
	}
	(void)epoll_ctl(in->waiters_fd, EPOLL_CTL_DEL, socket, NULL);
	return false;
}

bool input_park(struct input *in, struct pollfd *socket, bool offers)
{
	offers = offers && in->events_fd >= 0 &&
		 (in->socket >= 0 || share(in, socket->fd));
	mutex_lock(&in->mu);
	in->offered = in->parked = offers;
	mutex_unlock(&in->mu);
	if (offers)
		socket->fd = in->supervisor_fd;
	return offers;
}

void input_unpark(struct input *in)
{
	mutex_lock(&in->mu);
	in->parked = false;
	mutex_unlock(&in->mu);
}

void input_forget(struct input *in)
{
	input_unpark(in);
	in->offered = false;
	if (in->socket < 0)
		return;
	(void)epoll_ctl(in->waiters_fd, EPOLL_CTL_DEL, in->socket, NULL);
	(void)epoll_ctl(in->supervisor_fd, EPOLL_CTL_DEL, in->socket, NULL);
	in->socket = -1;
}

/* Reads the input, or else passes its wake-up on to the supervisor. */
static void take_turn(struct input *in, bool reads)
{
	int error = errno, cancel;

	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel);
	mutex_lock(&in->mu);
	if (!reads || !in->parked || !in->read(in->ctx)) {
		in->offered = in->parked = false;
		in->wake(in->ctx);
	}
	mutex_unlock(&in->mu);
	pthread_setcancelstate(cancel, NULL);
	errno = error;
}

int input_wait(struct input *in, int events_fd, int timeout_ms)
{
	struct epoll_event seen[2];
	int n;

	if (in->events_fd < 0)
		in->events_fd = events_fd;
	if (!in->offered)
		return poll(&(struct pollfd){ events_fd, POLLIN, 0 }, 1,
			    timeout_ms);
	n = epoll_wait(in->waiters_fd, seen, 2, timeout_ms);
	if (n != 0 && (n != 1 || seen->data.fd != events_fd))
		take_turn(in, n > 0);
	return n;
}
