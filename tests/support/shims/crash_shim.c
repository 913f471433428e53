/* Traces the calls with which the root process of the deploy agent changes the
 * disk, and injects a fault at one of them. For LD_PRELOAD.
 *
 *   CRASH_TRACE   the file that gets "CALL PATH [PATH]", separated by tabs
 *   CRASH_AT      the number of the faulty call, from 1
 *   CRASH_FAULT   kill: the process dies before that call; error: the call
 *                 fails; full: from then on, all that needs space fails;
 *                 stop: the process freezes before that call
 *   CRASH_KEYS    for changes of the network key: "command" watches the process
 *                 itself, and "keeper" its first child. Calls then count only
 *                 while the trace exists, which also gets "fault", and "report"
 *                 when the keeper vouches for its key. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#undef _FORTIFY_SOURCE /* it would define open */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static pid_t agent;
static long calls_left;
static char fault;
static int trace;
static const char *keys; /* the trace's path, with CRASH_KEYS */
static int forks;

static void count_fork(void)
{
	forks++;
}

static void watch_first_child(void)
{
	if (forks++ == 0)
		agent = getpid();
}

__attribute__((constructor)) static void begin(void)
{
	const char *path = getenv("CRASH_TRACE"), *at = getenv("CRASH_AT");
	const char *kind = getenv("CRASH_FAULT");

	if (strcmp(program_invocation_short_name, "deploy") != 0 || !path ||
	    !at || !kind)
		return;
	agent = getpid();
	calls_left = strtol(at, NULL, 10);
	fault = *kind;
	unsetenv("LD_PRELOAD");
	if ((kind = getenv("CRASH_KEYS")) == NULL) {
		trace = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC,
			     0600);
		return;
	}
	keys = path;
	trace = -1;
	if (*kind == 'k') {
		agent = 0;
		pthread_atfork(NULL, count_fork, watch_first_child);
	}
}

static bool is_watched(void)
{
	if (getpid() != agent || keys == NULL)
		return getpid() == agent;
	if (trace < 0)
		trace = open(keys, O_WRONLY | O_APPEND | O_CLOEXEC);
	return trace >= 0 && access(keys, F_OK) == 0;
}

/* Returns whether the call may proceed, and traces it if so. */
static bool passes(const char *call, int fd, const char *name,
		   const char *other)
{
	char link[32], folder[PATH_MAX] = "";

	if (!is_watched())
		return true;
	if (--calls_left == 0 && keys != NULL)
		dprintf(trace, "fault\t\t\n");
	if (calls_left == 0 && (fault == 'k' || fault == 's'))
		raise(fault == 'k' ? SIGKILL : SIGSTOP);
	errno = fault == 'e' ? EIO : ENOSPC;
	if (fault == 'e' ? calls_left == 0
			 : fault == 'f' && calls_left <= 0 &&
				   strstr("mkdir write", call))
		return false;
	snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
	(void)!readlink(link, folder, sizeof folder - 1);
	dprintf(trace, "%s\t%s%s%s\t%s\n", call, folder, *folder ? "/" : "",
		name, other);
	return true;
}

int mkdir(const char *path, mode_t mode)
{
	if (access(path, F_OK) == 0) /* it changes nothing */
		return REAL(mkdir)(path, mode);
	return passes("mkdir", -1, path, "") ? REAL(mkdir)(path, mode) : -1;
}

int linkat(int fd, const char *from, int to_fd, const char *to, int flags)
{
	return passes("link", -1, to, "")
		       ? REAL(linkat)(fd, from, to_fd, to, flags)
		       : -1;
}

int rename(const char *from, const char *to)
{
	return passes("retire", -1, from, to) ? REAL(rename)(from, to) : -1;
}

int rmdir(const char *path)
{
	return passes("rmdir", -1, path, "") ? REAL(rmdir)(path) : -1;
}

int unlinkat(int fd, const char *name, int flags)
{
	return passes("unlink", fd, name, "") ? REAL(unlinkat)(fd, name, flags)
					      : -1;
}

int unlink(const char *path)
{
	return keys == NULL || access(path, F_OK) != 0 ||
			       passes("unlink", -1, path, "")
		       ? REAL(unlink)(path)
		       : -1;
}

static int open_traced(int fd, const char *path, int flags, va_list args)
{
	mode_t mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE
			      ? va_arg(args, mode_t)
			      : 0;

	return keys == NULL || (flags & O_CREAT) == 0 ||
			       faccessat(fd, path, F_OK, 0) == 0 ||
			       passes("create", fd, path, "")
		       ? REAL(openat)(fd, path, flags, mode)
		       : -1;
}

int open(const char *path, int flags, ...)
{
	va_list args;
	int fd;

	va_start(args, flags);
	fd = open_traced(AT_FDCWD, path, flags, args);
	va_end(args);
	return fd;
}

int openat(int folder, const char *path, int flags, ...)
{
	va_list args;
	int fd;

	va_start(args, flags);
	fd = open_traced(folder, path, flags, args);
	va_end(args);
	return fd;
}

FILE *fopen(const char *path, const char *mode)
{
	return keys == NULL || *mode != 'w' || passes("create", -1, path, "")
		       ? REAL(fopen)(path, mode)
		       : NULL;
}

int fchown(int fd, uid_t uid, gid_t gid)
{
	return keys == NULL || passes("chown", fd, "", "")
		       ? REAL(fchown)(fd, uid, gid)
		       : -1;
}

int fchmod(int fd, mode_t mode)
{
	return keys == NULL || passes("chmod", fd, "", "")
		       ? REAL(fchmod)(fd, mode)
		       : -1;
}

/* A report contains the machine's public key, which begins like this. */
ssize_t send(int fd, const void *bytes, size_t n, int flags)
{
	if (forks > 0 && memmem(bytes, n, " AAAAC3", 7) != NULL && is_watched())
		dprintf(trace, "report\t\t\n");
	return REAL(send)(fd, bytes, n, flags);
}

int fchownat(int fd, const char *name, uid_t uid, gid_t gid, int flags)
{
	return passes("chown", fd, name, "")
		       ? REAL(fchownat)(fd, name, uid, gid, flags)
		       : -1;
}

ssize_t write(int fd, const void *bytes, size_t n)
{
	return lseek(fd, 0, SEEK_CUR) < 0 || passes("write", fd, "", "")
		       ? REAL(write)(fd, bytes, n)
		       : -1;
}

size_t fwrite(const void *bytes, size_t size, size_t n, FILE *file)
{
	return passes("write", fileno(file), "", "")
		       ? REAL(fwrite)(bytes, size, n, file)
		       : 0;
}

int fsync(int fd)
{
	return passes("fsync", fd, "", "") ? REAL(fsync)(fd) : -1;
}

/* On a shared disk it would wait for other tests; CRASH_SYNCFS enables it. */
int syncfs(int fd)
{
	char link[32], path[PATH_MAX] = "";

	snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
	(void)!readlink(link, path, sizeof path - 1);
	if (!strstr(path, "/files") && !strstr(path, ".aside"))
		return 0; /* a mount that is no part of the rehearsal */
	if (!passes("syncfs", fd, "", ""))
		return -1;
	return getenv("CRASH_SYNCFS") ? REAL(syncfs)(fd) : 0;
}

int renameat(int fd, const char *from, int to_fd, const char *to)
{
	if (fd == AT_FDCWD && to_fd == AT_FDCWD)
		return rename(from, to);
	return strcmp(from, ".") == 0 || passes("save", fd, from, "")
		       ? REAL(renameat)(fd, from, to_fd, to)
		       : -1;
}

long syscall(long number, ...)
{
	va_list args;
	char *a[6];

	va_start(args, number);
	for (int i = 0; i < 6; i++)
		a[i] = va_arg(args, char *);
	va_end(args);
	if (number == SYS_renameat2 && !passes(*a[1] == '/' ? "swap" : "merge",
					       (int)(long)a[0], a[1], a[3]))
		return -1;
	return REAL(syscall)(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
