/* `deploy agent`: starts the courier, and continues as the root process. */
#include "deploy/channel.h"
#include "deploy/client/courier.h"
#include "deploy/command.h"
#include "deploy/root/serve.h"
#include "deploy/root/trust.h"

#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <sys/auxv.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define SYSTEM_STATE "/var/lib/seedpeer-deploy"
#define INHERITED_FDS 1024 /* musl has no closefrom */
#define FAREWELL_MS 5000   /* for the courier's last writes */

static bool become(const char *name)
{
	const struct passwd *user = getpwnam(name);

	if (user == NULL)
		return FAIL("unknown user '%s'", name);
	return (initgroups(name, user->pw_gid) == 0 &&
		setgid(user->pw_gid) == 0 && setuid(user->pw_uid) == 0) ||
	       FAIL("cannot become %s: %m", name);
}

/* Leaves the courier only its channel, as stdin, and the output streams. Its
 * own session keeps it from typing on root's terminal. */
static bool isolate(int channel)
{
	if (setsid() < 0 || dup2(channel, STDIN_FILENO) < 0 ||
	    prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) != 0)
		return FAIL("cannot start: %m");
	for (int fd = STDERR_FILENO + 1; fd < INHERITED_FDS; fd++)
		close(fd);
	return true;
}

static int start_courier(int channel, const char *config, const char *user)
{
	if (!isolate(channel) || (user != NULL && !become(user)))
		return EXIT_WITH(EXIT_FAILED);
	courier_run(STDIN_FILENO, config);
	return EXIT_DONE;
}

static int probe(const char *config, const char *user)
{
	int terminal = open("/dev/tty", O_RDONLY | O_CLOEXEC);

	/* Like the courier, it gives up root's terminal and all privileges. */
	if (terminal >= 0) {
		ioctl(terminal, TIOCNOTTY);
		close(terminal);
	}
	prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L);
	return (user == NULL || become(user)) && courier_probe(config)
		       ? EXIT_DONE
		       : EXIT_WITH(EXIT_UNREACHABLE);
}

int command_agent(const struct arguments *a)
{
	char config[PATH_MAX], state[PATH_MAX], program[PATH_MAX];
	char here[PATH_MAX] = "/";
	struct lifeline lifeline = { program, config, a->user, .folder = here };
	int channel[2], stop_fd, status = EXIT_DONE;
	pid_t courier;
	sigset_t stop;

	if (!trust_absolute(config, a->config, SYSTEM_CONFIG) ||
	    !trust_absolute(program, (char *)getauxval(AT_EXECFN), "") ||
	    !trust_absolute(state, a->state, SYSTEM_STATE))
		return EXIT_WITH(EXIT_USAGE);
	if (a->probe)
		return probe(config, a->user);
	(void)!getcwd(here, sizeof here);
	/* These signals wait until the current release is finished. */
	sigemptyset(&stop);
	sigaddset(&stop, SIGINT);
	sigaddset(&stop, SIGTERM);
	sigprocmask(SIG_BLOCK, &stop, NULL);
	signal(SIGHUP, SIG_IGN);
	if ((stop_fd = signalfd(-1, &stop, SFD_CLOEXEC)) < 0 ||
	    !channel_open(SOCK_SEQPACKET, channel) || (courier = fork()) < 0) {
		SAY("cannot start: %m");
		return EXIT_FAILED;
	}
	close(channel[courier != 0]);
	if (courier == 0)
		return start_courier(channel[1], config, a->user);
	if (!serve_courier(channel[0], stop_fd, &lifeline, state))
		status = EXIT_WITH(EXIT_FAILED);
	shutdown(channel[0], SHUT_WR);
	poll(&(struct pollfd){ channel[0], 0, 0 }, 1, FAREWELL_MS);
	kill(courier, SIGKILL);
	waitpid(courier, NULL, 0);
	return status;
}
