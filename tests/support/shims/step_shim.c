/* Kills a process after one of the calls with which it talks to others, or
 * starts and ends them. For LD_PRELOAD. crash_shim.c does this for changes of
 * the disk, but counts from the start of a single thread; here a test chooses
 * the step while the process runs, and all of its threads count.
 *
 *   STEP_ROLE     "command", "daemon" or "root". The children of the root
 *                 process become "keeper", "courier" and "responder", and
 *                 those of the responder "messenger" and then "worker".
 *   STEP_FOLDER   contains these files:
 *     plan        a link to "ROLE CALL NUMBER"; the call "any" matches each.
 *                 Whoever deletes it decides whether the kill happens.
 *     steps       gets a line for each successful call that matches
 *     workers     gets the process ID of each worker */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#undef _FORTIFY_SOURCE /* it would define read */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))
#define LINE_BYTES 16

static const char *role = "";
static pid_t owner; /* a child of vfork shares it, and so kills its parent */
static char plan[PATH_MAX], steps[PATH_MAX], workers[PATH_MAX];

__attribute__((constructor)) static void begin(void)
{
	const char *name = program_invocation_short_name;
	const char *folder = getenv("STEP_FOLDER"), *as = getenv("STEP_ROLE");

	if (folder == NULL || as == NULL ||
	    (strcmp(name, "deploy") != 0 && strcmp(name, "peer") != 0))
		return;
	role = as;
	owner = getpid();
	snprintf(plan, sizeof plan, "%s/plan", folder);
	snprintf(steps, sizeof steps, "%s/steps", folder);
	snprintf(workers, sizeof workers, "%s/workers", folder);
	unsetenv("LD_PRELOAD");
}

/* Appends a line, and returns its number. All lines have the same length, so
 * the offset gives concurrent threads different numbers. */
static long append(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
	char line[LINE_BYTES + 1];
	long number;

	snprintf(line, sizeof line, "%-*s\n", LINE_BYTES - 1, text);
	(void)!REAL(write)(fd, line, LINE_BYTES);
	number = (long)(lseek(fd, 0, SEEK_CUR) / LINE_BYTES);
	REAL(close)(fd);
	return number;
}

static void step(const char *call)
{
	char text[64] = "", who[16], what[16], number[16];
	int error = errno;

	if (readlink(plan, text, sizeof text - 1) > 0 &&
	    sscanf(text, "%15s %15s %15s", who, what, number) == 3 &&
	    strcmp(who, role) == 0 &&
	    (strcmp(what, "any") == 0 || strcmp(what, call) == 0) &&
	    append(steps, call) == strtol(number, NULL, 10) &&
	    unlink(plan) == 0)
		kill(owner, SIGKILL);
	errno = error;
}

pid_t fork(void)
{
	static const char *const children[] = { "keeper", "courier",
						"responder", "messenger",
						"worker" };
	static int forks;
	int child = forks < 4 ? forks++ : 4;
	pid_t pid = REAL(fork)();
	char text[LINE_BYTES];

	if ((strcmp(role, "root") != 0 && strcmp(role, "responder") != 0) ||
	    pid < 0)
		return pid;
	if (pid == 0) {
		role = children[child];
		owner = getpid();
	} else if (child == 4) {
		snprintf(text, sizeof text, "%d", (int)pid);
		append(workers, text);
	}
	step("fork");
	return pid;
}

/* It does not return, so its step comes first. */
int execve(const char *path, char *const argv[], char *const envp[])
{
	step(strcmp(path, "/bin/sh") == 0 ? "shell" : "execve");
	return REAL(execve)(path, argv, envp);
}

#define STEP(type, name, parameters, ...)              \
	type name parameters                           \
	{                                              \
		type result = REAL(name)(__VA_ARGS__); \
                                                       \
		if (result >= 0)                       \
			step(#name);                   \
		return result;                         \
	}

/* clang-format off */
STEP(ssize_t, send, (int fd, const void *p, size_t n, int f), fd, p, n, f)
STEP(ssize_t, recv, (int fd, void *p, size_t n, int f), fd, p, n, f)
STEP(ssize_t, sendmsg, (int fd, const struct msghdr *m, int f), fd, m, f)
STEP(ssize_t, recvmsg, (int fd, struct msghdr *m, int f), fd, m, f)
STEP(ssize_t, write, (int fd, const void *p, size_t n), fd, p, n)
STEP(ssize_t, read, (int fd, void *p, size_t n), fd, p, n)
STEP(int, close, (int fd), fd)
STEP(int, fsync, (int fd), fd)
STEP(int, fdatasync, (int fd), fd)
STEP(int, socketpair, (int d, int t, int p, int ends[2]), d, t, p, ends)
STEP(int, accept4, (int fd, __SOCKADDR_ARG a, socklen_t *n, int f), fd, a, n, f)
STEP(int, pipe2, (int ends[2], int f), ends, f)
STEP(pid_t, setsid, (void), )
STEP(pid_t, waitpid, (pid_t pid, int *status, int f), pid, status, f)
STEP(int, waitid, (idtype_t t, id_t id, siginfo_t *i, int f), t, id, i, f)
/* clang-format on */
