/* Preloaded, makes renameat2 fail as it does with flags on NFS. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <sys/syscall.h>

typedef long call(long number, long a, long b, long c, long d, long e, long f);
call syscall;

long syscall(long number, long a, long b, long c, long d, long e, long f)
{
	call *real;

	if (number == SYS_renameat2) {
		errno = EINVAL;
		return -1;
	}
	*(void **)&real = dlsym(RTLD_NEXT, "syscall");
	return real(number, a, b, c, d, e, f);
}
