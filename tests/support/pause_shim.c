/* Pauses a process where a busy machine might, when it is preloaded.
 * PAUSE_THREAD: the thread of this name loses 15 ms whenever it is woken.
 * PAUSE_PORT: the process stops after its first shutdown of a connection to
 * this local port, before it can close the socket. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

int eventfd_read(int fd, eventfd_t *value)
{
	const char *wanted = getenv("PAUSE_THREAD");
	char name[16] = "";

	prctl(PR_GET_NAME, name);
	if (wanted != NULL && strcmp(name, wanted) == 0)
		usleep(15000);
	return read(fd, value, sizeof *value) < 0 ? -1 : 0;
}

int shutdown(int fd, int how)
{
	static int count;
	const char *port = getenv("PAUSE_PORT");
	struct sockaddr_in own = { 0 };
	socklen_t size = sizeof own;
	int result = (int)syscall(SYS_shutdown, fd, how);

	if (port != NULL &&
	    getsockname(fd, (struct sockaddr *)&own, &size) == 0 &&
	    own.sin_family == AF_INET &&
	    ntohs(own.sin_port) == strtol(port, NULL, 10) && count++ == 0)
		(void)raise(SIGSTOP);
	return result;
}
