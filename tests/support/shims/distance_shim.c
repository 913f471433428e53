/* A long line without its delay, for LD_PRELOAD: the kernel seems to have
 * measured a round trip of 20 ms on each TCP connection, or of ROUND_TRIP_MS if
 * that variable is set. Its shortest round trip stays, as on a full line,
 * unless LINE_IS_IDLE is set. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifdef __GLIBC__ /* its tcp_info is incomplete; musl has no linux/tcp.h */
#include <linux/tcp.h>
#else
#include <netinet/tcp.h>
#endif

static unsigned round_trip_us(void)
{
	const char *ms = getenv("ROUND_TRIP_MS");

	return 1000 * (ms != NULL ? (unsigned)strtoul(ms, NULL, 10) : 20);
}

int getsockopt(int fd, int level, int optname, void *optval, socklen_t *optlen)
{
	long result =
		syscall(SYS_getsockopt, fd, level, optname, optval, optlen);
	struct tcp_info *info = optval;

	if (result != 0 || level != IPPROTO_TCP || optname != TCP_INFO)
		return (int)result;
	info->tcpi_rtt = round_trip_us();
	if (getenv("LINE_IS_IDLE") != NULL)
		info->tcpi_min_rtt = info->tcpi_rtt;
	return (int)result;
}
