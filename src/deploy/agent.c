/* `deploy agent`: starts the keeper and the courier, and continues as the root
 * process. */
#include "deploy/channel.h"
#include "deploy/client/courier.h"
#include "deploy/command.h"
#include "deploy/root/child.h"
#include "deploy/root/keeper.h"
#include "deploy/root/run.h"
#include "deploy/root/serve.h"
#include "deploy/root/stand_in.h"
#include "deploy/root/trust.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <sys/auxv.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define SYSTEM_STATE "/var/lib/seedpeer-deploy"
#define FAREWELL_MS 5000 /* for the courier's last writes */

/* Forks the keeper, and leaves the courier's end of its channel in *end. */
static pid_t start_keeper(const char *config, const char *user, int *end)
{
	int channel[2];
	pid_t pid;

	if (!channel_pair(SOCK_SEQPACKET, channel) || (pid = fork()) < 0)
		return -1;
	close(channel[pid == 0]);
	if (pid == 0) {
		keeper_run(channel[0], config, user);
		exit(EXIT_DONE);
	}
	*end = channel[1];
	return pid;
}

static int start_courier(int channel, int keeper, const char *config,
			 const char *user)
{
	if (!child_isolate(channel, keeper) || !child_become(user))
		return EXIT_WITH(EXIT_FAILED);
	courier_run(STDIN_FILENO, keeper, config);
	return EXIT_DONE;
}

static void end_child(pid_t pid)
{
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
}

static int probe(const char *config, const char *user, bool indirect)
{
	int terminal = open("/dev/tty", O_RDONLY | O_CLOEXEC);

	/* Like the courier, it gives up root's terminal and all privileges. */
	if (terminal >= 0) {
		ioctl(terminal, TIOCNOTTY);
		close(terminal);
	}
	return child_become(user) && courier_probe(config, indirect)
		       ? EXIT_DONE
		       : EXIT_WITH(EXIT_UNREACHABLE);
}

int command_agent(const struct arguments *a)
{
	char config[PATH_MAX], state[PATH_MAX], program[PATH_MAX];
	char here[PATH_MAX] = "/";
	struct lifeline lifeline = { program, config, a->user, .folder = here };
	int channel[2], to_keeper = -1, stop_fd, status = EXIT_DONE;
	pid_t courier, keeper;
	sigset_t stop;

	if (!trust_absolute(config, a->config, SYSTEM_CONFIG) ||
	    !trust_absolute(program, (char *)getauxval(AT_EXECFN), "") ||
	    !trust_absolute(state, a->state, SYSTEM_STATE))
		return EXIT_WITH(EXIT_USAGE);
	if (a->probe || a->indirect)
		return probe(config, a->user, a->indirect);
	(void)!getcwd(here, sizeof here);
	/* These signals wait until the current release is finished. */
	sigemptyset(&stop);
	sigaddset(&stop, SIGINT);
	sigaddset(&stop, SIGTERM);
	sigprocmask(SIG_BLOCK, &stop, NULL);
	signal(SIGHUP, SIG_IGN);
	if (stand_in_is_running(&lifeline, state))
		return serve_courier(-1, -1, &lifeline, state)
			       ? EXIT_DONE
			       : EXIT_WITH(EXIT_FAILED);
	if ((keeper = start_keeper(config, a->user, &to_keeper)) < 0 ||
	    (stop_fd = signalfd(-1, &stop, SFD_CLOEXEC)) < 0 ||
	    !channel_pair(SOCK_SEQPACKET, channel) || (courier = fork()) < 0) {
		SAY("cannot start: %m");
		return EXIT_FAILED;
	}
	close(channel[courier != 0]);
	if (courier == 0)
		return start_courier(channel[1], to_keeper, config, a->user);
	close(to_keeper);
	if (!serve_courier(channel[0], stop_fd, &lifeline, state))
		status = EXIT_WITH(EXIT_FAILED);
	shutdown(channel[0], SHUT_WR);
	poll(&(struct pollfd){ channel[0], 0, 0 }, 1, FAREWELL_MS);
	end_child(courier);
	end_child(keeper);
	return status;
}
