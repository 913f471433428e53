#include "io/net/sock.h"

#include "sockets.h"

#include <netinet/tcp.h>

/* Returns the maximum segment size of a new connection to that address. */
static int segment_toward(const char *text)
{
	socklen_t n = sizeof(int);
	struct addr to;
	int fd, bytes = 0;

	assert_true(addr_parse(text, strlen(text), &to));
	assert_ok(sock_open(&to, &fd));
	assert_int_equal(getsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &bytes, &n),
			 0);
	sock_close(fd);
	return bytes;
}

TEST(segments_fit_through_tunnels_and_narrow_paths)
{
	struct addr far;

	assert_int_equal(segment_toward("192.0.2.1:80"), 1200);
	assert_int_equal(segment_toward("[2001:db8::1]:80"), 1200);
	assert_int_not_equal(segment_toward("127.0.0.1:80"), 1200);
	assert_true(addr_parse("192.0.2.1:80", 12, &far));
	assert_true(path_narrow(&far));
	assert_false(path_narrow(&far));
	assert_int_equal(segment_toward("192.0.2.1:80"), 500);
	assert_int_equal(segment_toward("192.0.2.1:81"), 1200);
	/* The last sixteen are remembered. */
	for (far.port = 1000; far.port < 1016; far.port++)
		assert_true(path_narrow(&far));
	assert_int_equal(segment_toward("192.0.2.1:80"), 1200);
	assert_int_equal(segment_toward("192.0.2.1:1015"), 500);
}

TEST(a_connection_that_works_is_not_blocked)
{
	struct path_watch w = { 0 };
	int fd[2];

	tcp_pair(ADDR_V4, fd);
	stuff(fd[0]); /* a receiver that does not read is a different case */
	assert_false(path_is_blocked(fd[0], &w, 1, 0));
	assert_false(path_is_blocked(-1, &w, 1, 0));
	close_pair(fd);
}
