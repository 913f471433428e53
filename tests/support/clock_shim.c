/* Throws the wall clock of a process, and no other clock: preloaded, it adds to
 * CLOCK_REALTIME the seconds that stand in the file named by CLOCK_SHIM (a
 * mapped int64_t, so a test can throw it while the process runs). If a second
 * number there is not 0, the clock stands still at that time. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *offset;

__attribute__((constructor)) static void map_offset(void)
{
	const char *path = getenv("CLOCK_SHIM");
	int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	void *p = MAP_FAILED;

	if (fd >= 0) {
		p = mmap(NULL, 2 * sizeof *offset, PROT_READ, MAP_SHARED, fd,
			 0);
		close(fd);
	}
	if (p != MAP_FAILED)
		offset = p;
}

int clock_gettime(clockid_t id, struct timespec *t)
{
	int e = (int)syscall(SYS_clock_gettime, id, t);

	if (e == 0 && id == CLOCK_REALTIME && offset != NULL)
		t->tv_sec += *offset;
	if (e == 0 && id == CLOCK_REALTIME && offset != NULL && offset[1] != 0)
		*t = (struct timespec){ .tv_sec = (time_t)offset[1] };
	return e;
}
