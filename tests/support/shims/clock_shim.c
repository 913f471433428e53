/* Shifts the clocks of a running process. CLOCK_SHIM names a file with up to
 * three int64_t, in seconds: the offset of CLOCK_REALTIME; the time at which
 * that clock stands still, or 0; and the offset of CLOCK_BOOTTIME. */
#define _GNU_SOURCE
#define _FILE_OFFSET_BITS 64
#define _TIME_BITS 64 /* like the programs */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifdef SYS_clock_gettime64
#undef SYS_clock_gettime
#define SYS_clock_gettime SYS_clock_gettime64
#endif

static const volatile int64_t *offset;

__attribute__((constructor)) static void map_offset(void)
{
	const char *path = getenv("CLOCK_SHIM");
	int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	void *p = MAP_FAILED;

	if (fd >= 0) {
		p = mmap(NULL, 3 * sizeof *offset, PROT_READ, MAP_SHARED, fd,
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
	if (e == 0 && id == CLOCK_BOOTTIME && offset != NULL)
		t->tv_sec += offset[2];
	return e;
}
