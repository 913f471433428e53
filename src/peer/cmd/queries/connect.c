#include "peer/cmd/queries/connect.h"

#include "io/admin/control.h"
#include "io/net/sock.h"
#include "io/os/clock.h"
#include "io/os/complain.h"
#include "io/os/user.h"
#include "peer/cmd/remote.h"
#include "peer/console/delegation.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define BUFFER_BYTES 65536
/* Long enough for the last chunks on a distant line; not tuned. */
#define HANG_UP_S 2

/* The daemon's control connection, and the socket that it has passed. They stay
 * open, because the `input` thread may use them until the process ends. */
static int control = -1, stream = -1;

/* ssh closes our input and sends SIGHUP at once. Dying of that would log each
 * logout as a cut. */
static void end_soon(int number)
{
	(void)number;
	alarm(HANG_UP_S);
}

/* The byte tells the daemon that the input has ended, and not this process. */
static void end_input(void)
{
	if (sock_send(control, "\n", 1, INT64_MAX) == ERR_OK)
		(void)shutdown(stream, SHUT_WR);
}

/* After a failed call, waits for a descriptor that was inherited as
 * non-blocking. Returns whether to repeat the call. */
static bool should_retry(int fd, short events)
{
	if (errno != EAGAIN)
		return errno == EINTR;
	(void)poll(&(struct pollfd){ fd, events, 0 }, 1, -1);
	return true;
}

/* At a terminal, returns 0 also once the end of the output has arrived. A slow
 * reader may take longer for the rest than the other end waits for the input.
 */
static ssize_t read_input(char b[BUFFER_BYTES])
{
	struct pollfd fds[] = { { STDIN_FILENO, POLLIN, 0 },
				{ stream, POLLRDHUP, 0 } };

	if (isatty(STDIN_FILENO) && poll(fds, 2, -1) < 0)
		return -1;
	return fds[1].revents != 0 ? 0 : read(STDIN_FILENO, b, BUFFER_BYTES);
}

static void *copy_input(void *unused)
{
	char b[BUFFER_BYTES];
	ssize_t n;

	while ((n = read_input(b)) != 0) {
		if (n < 0 && !should_retry(STDIN_FILENO, POLLIN)) {
			complain("peer: cannot read stdin: %s\n",
				 strerror(errno));
			_exit(EXIT_FAILED);
		}
		if (n > 0 &&
		    sock_send(stream, b, (size_t)n, INT64_MAX) != ERR_OK)
			return unused;
	}
	end_input();
	return unused;
}

/* Closing would not end a socket that is also stdin. Any other socket must not
 * be shut down: it may be the journal, to which the caller goes on writing. */
static bool end_output(void)
{
	struct stat in, out;

	if (fstat(STDIN_FILENO, &in) == 0 && fstat(STDOUT_FILENO, &out) == 0 &&
	    in.st_dev == out.st_dev && in.st_ino == out.st_ino)
		(void)shutdown(STDOUT_FILENO, SHUT_WR);
	return close(STDOUT_FILENO) == 0;
}

static bool copy_output(void)
{
	char b[BUFFER_BYTES];
	size_t got;

	while (sock_recv(stream, b, sizeof b, &got, INT64_MAX) == ERR_OK)
		for (size_t at = 0; at < got;) {
			ssize_t n = write(STDOUT_FILENO, b + at, got - at);

			if (n < 0 && !should_retry(STDOUT_FILENO, POLLOUT))
				return false;
			at += n > 0 ? (size_t)n : 0;
		}
	return end_output();
}

/* Returns at the end of the output, or with the status of a local failure. */
static int copy_both_ways(void)
{
	pthread_t input;

	if (signal(SIGHUP, SIG_IGN) != SIG_IGN) /* nohup ignores it */
		(void)signal(SIGHUP, end_soon);
	if (thread_start(&input, copy_input, nullptr, "input") != ERR_OK) {
		complain("peer: cannot start a thread: %s\n", strerror(errno));
		return EXIT_FAILED;
	}
	(void)pthread_detach(input);
	if (!copy_output()) {
		complain("peer: cannot write to stdout: %s\n", strerror(errno));
		return EXIT_OUTPUT;
	}
	if (isatty(STDIN_FILENO)) /* `input` may be stuck in read or send */
		end_input();
	return EXIT_DONE;
}

/* Waits for the daemon's verdict, and reports it. */
static int finish(void)
{
	SCOPED_BUF said = {};
	int status = EXIT_UNREACHABLE;

	if (control < 0 || !control_finish(control, &status, &said))
		buf_str(&said, "the local daemon does not answer");
	said.len = strcspn(buf_said(&said), "\n");
	if (status != EXIT_DONE)
		complain("peer: %s: %s\n",
			 stream >= 0 ? "the stream was cut" : "not connected",
			 strcmp(buf_said(&said), DELEGATION_MALFORMED) == 0
				 ? DAEMON_TOO_OLD
				 : buf_said(&said));
	return status;
}

int command_connect(const struct options *o)
{
	struct buf text = { 0 };
	char *path = remote_find_daemon(o, &text), user[USER_NAME_MAX + 1];
	int64_t deadline_ms = clock_ms() + o->wait_ms;
	int status = EXIT_DONE;

	if (path == nullptr) {
		complain("peer: not connected: %s\n", buf_said(&text));
		buf_free(&text);
		return EXIT_UNREACHABLE;
	}
	user_name_look_up(user);
	buf_reset(&text);
	buf_fmt(&text, CONTROL_RELAY CONNECT_PREFIX "%s\n%s\n%lld\n%s",
		o->words[0], o->names, (long long)deadline_ms, user);
	if (buf_text(&text) != nullptr)
		control = control_open(path, text.data,
				       deadline_ms + REMOTE_GRACE_MS, &stream);
	buf_free(&text);
	free(path);
	if (stream >= 0)
		status = copy_both_ways();
	return status == EXIT_DONE ? finish() : status;
}
