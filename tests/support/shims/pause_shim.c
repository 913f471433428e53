/* Pauses a process where a busy machine might, when it is preloaded.
 * PAUSE_THREAD: the thread of this name loses 15 ms whenever it is woken.
 * PAUSE_PORT: the process stops after its first shutdown of a connection to
 * this local port, before it can close the socket. It creates the file "paused"
 * in its working directory first.
 * PAUSE_CLOCK: while this file exists, for one period in the life of the
 * process, the time since boot passes at a tenth of its speed. If the file is
 * not empty, that time stands still. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS INT64_C(1000000000)
#define SLOWDOWN 10

static int64_t boot_ns(void)
{
	struct timespec t = { 0 };

	syscall(SYS_clock_gettime, CLOCK_BOOTTIME, &t);
	return t.tv_sec * SECOND_NS + t.tv_nsec;
}

int clock_gettime(clockid_t id, struct timespec *t)
{
	static _Atomic int64_t since_ns;
	const char *path = id == CLOCK_BOOTTIME ? getenv("PAUSE_CLOCK") : NULL;
	int result = (int)syscall(SYS_clock_gettime, id, t), error = errno;
	int64_t ns = 0;
	struct stat st;

	if (path != NULL && stat(path, &st) == 0) {
		atomic_compare_exchange_strong(&since_ns, &ns, boot_ns());
		ns = since_ns;
		if (st.st_size == 0)
			ns += (boot_ns() - ns) / SLOWDOWN;
		*t = (struct timespec){ (time_t)(ns / SECOND_NS),
					(long)(ns % SECOND_NS) };
	}
	errno = error;
	return result;
}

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
	    ntohs(own.sin_port) == strtol(port, NULL, 10) && count++ == 0) {
		close(open("paused", O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
		(void)raise(SIGSTOP);
	}
	return result;
}
