/* Holds, slows or fails calls on chosen files, for LD_PRELOAD. Symbolic links
 * in the working directory control it while the process runs:
 *
 *   hold.CALL   the call waits until the link is removed
 *   slow.CALL   the call first waits for 100 ms
 *   fail.CALL   the call fails with EIO
 *
 * CALL is write, pread, sync or chmod. The link's target is "SIZE TEXT": it
 * applies to regular files (for chmod, also folders) with at least SIZE bytes,
 * and TEXT in their path. Each held or failed call adds a byte to path.hits. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#undef _FILE_OFFSET_BITS /* it would turn pread into pread64 */
#undef _FORTIFY_SOURCE   /* it would define pread */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&(name)))dlsym(RTLD_NEXT, #name))

static bool applies(const char *link, int fd)
{
	char rule[256] = "", self[32], path[PATH_MAX] = "", *text;
	struct stat64 st;

	(void)snprintf(self, sizeof self, "/proc/self/fd/%d", fd);
	return readlink(link, rule, sizeof rule - 1) > 0 &&
	       fstat64(fd, &st) == 0 &&
	       (S_ISREG(st.st_mode) || strstr(link, ".chmod") != NULL) &&
	       st.st_size >= strtoll(rule, &text, 10) &&
	       readlink(self, path, sizeof path - 1) > 0 &&
	       strstr(path, text + 1) != NULL;
}

static void count_hit(void)
{
	int fd = open("path.hits", O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC,
		      0644);

	(void)!writev(fd, &(struct iovec){ ".", 1 }, 1);
	(void)close(fd);
}

static bool may_proceed(const char *hold, const char *slow, const char *fail,
			int fd)
{
	int error = errno;
	bool fails = applies(fail, fd);

	if (fails || applies(hold, fd))
		count_hit();
	if (applies(slow, fd))
		(void)poll(NULL, 0, 100);
	while (applies(hold, fd))
		(void)poll(NULL, 0, 10);
	errno = fails ? EIO : error;
	return !fails;
}

#define GUARD(call, name, ...)                                     \
	(may_proceed("hold." call, "slow." call, "fail." call, fd) \
		 ? REAL(name)(__VA_ARGS__)                         \
		 : -1)

ssize_t write(int fd, const void *buf, size_t n)
{
	return GUARD("write", write, fd, buf, n);
}

ssize_t pwrite64(int fd, const void *buf, size_t n, off64_t offset)
{
	return GUARD("write", pwrite64, fd, buf, n, offset);
}

ssize_t pread64(int fd, void *buf, size_t nbytes, off64_t offset)
{
	return GUARD("pread", pread64, fd, buf, nbytes, offset);
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
	return pread64(fd, buf, nbytes, offset);
}

int fchmod(int fd, mode_t mode)
{
	return GUARD("chmod", fchmod, fd, mode);
}

int fsync(int fd)
{
	return GUARD("sync", fsync, fd);
}

int fdatasync(int fildes)
{
	int fd = fildes;

	return GUARD("sync", fdatasync, fd);
}
