#include "io/os/clofork.h"

#include "base/buf.h"
#include "io/os/guest.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

/* Guards `marked`, and is held across a fork. It comes last in the lock
 * order. */
static pthread_mutex_t mu = PTHREAD_MUTEX_INITIALIZER;
/* One byte for each file descriptor: 1 if a forked child must close it. */
static struct buf marked;

static void lock_fd_table(void)
{
	pthread_mutex_lock(&mu);
}

static void unlock_fd_table(void)
{
	pthread_mutex_unlock(&mu);
}

static void close_in_child(void)
{
	for (size_t fd = 0; fd < marked.len; fd++)
		if (marked.data[fd] != 0)
			close((int)fd);
	marked.len = 0;
	unlock_fd_table();
}

bool clofork_init(void)
{
	return pthread_atfork(lock_fd_table, unlock_fd_table, close_in_child) ==
	       0;
}

static void mark_fd_locked(int fd)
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
		lock_fd_table();
		mark_fd_locked(fd);
		unlock_fd_table();
	}
	return fd;
}

static int open_socket(int domain, int type)
{
	int fd;

	if (!is_guest())
		return socket(domain, type | SOCK_CLOEXEC, 0);
	lock_fd_table();
	fd = socket(domain, type | SOCK_CLOEXEC, 0);
	mark_fd_locked(fd);
	unlock_fd_table();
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
	lock_fd_table();
	fd = accept4(listener, from, len, SOCK_CLOEXEC);
	mark_fd_locked(fd);
	unlock_fd_table();
	return fd;
}

void clofork_close(int fd)
{
	int saved = errno;

	if (fd >= 0 && is_guest()) {
		lock_fd_table();
		if ((size_t)fd < marked.len)
			marked.data[fd] = 0;
		close(fd);
		unlock_fd_table();
	} else if (fd >= 0) {
		/* Do not retry on EINTR: Linux has already closed the file
		 * descriptor. */
		close(fd);
	}
	errno = saved;
}
