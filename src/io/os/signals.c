#include "io/os/signals.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

static void hold_streams(void)
{
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		if (fcntl(fd, F_GETFD) < 0)
			(void)!open("/dev/null",
				    fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
}

static void end_now(int number)
{
	_exit(128 + number);
}

/* As by default: but the kernel does not let process 1 of a container end so.
 */
static void let_end(void)
{
	void (*how)(int) = getpid() == 1 ? end_now : SIG_DFL;

	signal(SIGINT, how);
	signal(SIGTERM, how);
}

void signals_begin(void)
{
	hold_streams();
	if (getpid() == 1)
		let_end();
}

/* Children of this thread, which starts none: whoever became process 1 by exec
 * has those of the shell before, and process 1 gets all orphans of a container.
 * What [hooks] run belongs to other threads, which wait for it. */
static void reap(void)
{
	while (waitpid(-1, NULL, WNOHANG | __WNOTHREAD) > 0)
		;
}

static void mask_both(int how, int a, int b)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, a);
	sigaddset(&set, b);
	pthread_sigmask(how, &set, NULL);
}

void signals_defer(void)
{
	mask_both(SIG_BLOCK, SIGHUP, SIGUSR1);
}

int signals_block(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGHUP);
	sigaddset(&set, SIGUSR1);
	sigaddset(&set, SIGCHLD);
	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN); /* a limit for files is like a full disk */
	signal(SIGCHLD, SIG_DFL); /* else nobody can wait for a child */
	pthread_sigmask(SIG_BLOCK, &set, NULL);
	/* A background job that reads its terminal, or writes there under
	 * `stty tostop`, would be stopped, and neighbors would call it dead.
	 * With these blocked, a read fails with EIO and a write succeeds. */
	mask_both(SIG_BLOCK, SIGTTIN, SIGTTOU);
	reap(); /* those that ended before */
	return signalfd(-1, &set, SFD_CLOEXEC);
}

enum signal_wish signals_read(int fd)
{
	struct signalfd_siginfo info;

	if (read(fd, &info, sizeof info) != (ssize_t)sizeof info)
		return WISH_NOTHING;
	if (info.ssi_signo == SIGCHLD) {
		reap();
		return WISH_NOTHING;
	}
	if (info.ssi_signo == SIGHUP)
		return WISH_REOPEN;
	return info.ssi_signo == SIGUSR1 ? WISH_STATUS : WISH_END;
}

void signals_let_kill(void)
{
	let_end();
	mask_both(SIG_UNBLOCK, SIGINT, SIGTERM);
}
