/* The timeout of a sock_recv that a pause has interrupted, without waiting. */
#include "io/net/sock.h"

#include "test.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

static int calls, waited_ms, input_ms;

ssize_t __wrap_recv(int fd, void *bytes, size_t size, int flags);
int __wrap_poll(struct pollfd *fds, nfds_t n, int ms);

/* The first call is interrupted. After that, only a blocking one gets input. */
ssize_t __wrap_recv(int fd, void *bytes, size_t size, int flags)
{
	(void)fd;
	(void)bytes;
	errno = calls++ == 0 ? EINTR : EAGAIN;
	return calls > 1 && flags == 0 ? (ssize_t)size : -1;
}

int __wrap_poll(struct pollfd *fds, nfds_t n, int ms)
{
	(void)fds;
	(void)n;
	assert_in_range(ms, 1, 1000); /* what one long pause can use up */
	waited_ms += ms;
	return waited_ms >= input_ms;
}

TEST(an_interrupted_wait_continues_in_steps_until_input_or_timeout)
{
	static const struct {
		int timeout_ms, input_ms, waited_ms;
		enum err result;
	} rows[] = {
		{ 0, 60000, 0, ERR_OK },
		{ 30000, 29000, 29000, ERR_OK },
		{ 30000, 60000, 30000, ERR_TIMEOUT },
		{ 2500, 60000, 2500, ERR_TIMEOUT },
	};
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);
	char byte;
	size_t got;

	EACH_ROW (i, rows) {
		calls = waited_ms = 0;
		input_ms = rows[i].input_ms;
		assert_true(sock_patience(fd, rows[i].timeout_ms));
		assert_int_equal(sock_recv(fd, &byte, 1, &got, INT64_MAX),
				 rows[i].result);
		assert_int_equal(waited_ms, rows[i].waited_ms);
	}
	close(fd);
}
