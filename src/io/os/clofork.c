#include "io/os/clofork.h"

#include "base/buf.h"
#include "io/os/guest.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

/* Last in the lock order, and held during a fork. */
static pthread_mutex_t mu = PTHREAD_MUTEX_INITIALIZER;
static struct buf marked; /* a flag for each descriptor */

static void lock(void)
{
	pthread_mutex_lock(&mu);
}

static void unlock(void)
{
	pthread_mutex_unlock(&mu);
}

static void close_in_child(void)
{
	for (size_t fd = 0; fd < marked.len; fd++)
		if (marked.data[fd] != 0)
			close((int)fd);
	marked.len = 0;
	unlock();
}

bool clofork_init(void)
{
	return pthread_atfork(lock, unlock, close_in_child) == 0;
}

static void mark_locked(int fd)
{
	if (fd < 0)
		return;
	while (marked.len <= (size_t)fd && !marked.failed)
		buf_char(&marked, 0);
	if (!marked.failed)
		marked.data[fd] = 1;
	marked.failed = false;
}

int clofork_mark(int fd)
{
	if (is_guest()) {
		lock();
		mark_locked(fd);
		unlock();
	}
	return fd;
}

static int open_socket(int domain, int type)
{
	int fd;

	if (!is_guest())
		return socket(domain, type | SOCK_CLOEXEC, 0);
	lock();
	fd = socket(domain, type | SOCK_CLOEXEC, 0);
	mark_locked(fd);
	unlock();
	return fd;
}

int clofork_socket(int domain)
{
	return open_socket(domain, SOCK_STREAM);
}

int clofork_datagram(int domain)
{
	return open_socket(domain, SOCK_DGRAM);
}

int clofork_accept(int listener, struct sockaddr *from, socklen_t *len)
{
	int fd;

	if (!is_guest())
		return accept4(listener, from, len, SOCK_CLOEXEC);
	/* Waits without the lock. Linux keeps a connection in the queue even if
	 * it is reset, so accept4 then returns at once. */
	if (poll(&(struct pollfd){ listener, POLLIN, 0 }, 1, -1) < 0)
		return -1;
	lock();
	fd = accept4(listener, from, len, SOCK_CLOEXEC);
	mark_locked(fd);
	unlock();
	return fd;
}

void clofork_close(int fd)
{
	int saved = errno;

	if (fd >= 0 && is_guest()) {
		lock();
		if ((size_t)fd < marked.len)
			marked.data[fd] = 0;
		close(fd);
		unlock();
	} else if (fd >= 0) {
		close(fd); /* no retry on EINTR: Linux has closed it */
	}
	errno = saved;
}
