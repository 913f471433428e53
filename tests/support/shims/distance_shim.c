/* A long line without its delay, for LD_PRELOAD: the kernel seems to have
 * measured a round trip of 20 ms on each TCP connection. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define ROUND_TRIP_US 20000

int getsockopt(int fd, int level, int optname, void *optval, socklen_t *optlen)
{
	long result =
		syscall(SYS_getsockopt, fd, level, optname, optval, optlen);

	if (result == 0 && level == IPPROTO_TCP && optname == TCP_INFO)
		((struct tcp_info *)optval)->tcpi_rtt = ROUND_TRIP_US;
	return (int)result;
}
