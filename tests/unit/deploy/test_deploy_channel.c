/* The sockets between the processes of the agent. */
#include "deploy/channel.h"

#include "io/net/sock.h"
#include "test.h"

#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAUSES 20

/* Starts a process that exits with 0 once it reads 'x', and with 1 after an
 * error. A timeout_ms of 0 keeps the default. */
static pid_t start_reader(int ends[2], int64_t timeout_ms)
{
	pid_t reader;

	assert_true(channel_pair(SOCK_STREAM, ends));
	assert_true(timeout_ms == 0 || sock_patience(ends[0], timeout_ms));
	reader = fork();
	assert_compare(reader, >=, 0);
	if (reader == 0) {
		FILE *in = channel_reader(&ends[0]);

		_exit(getc(in) == 'x' ? 0 : ferror(in) ? 1 : 2);
	}
	close(ends[0]);
	return reader;
}

/* Returns the reader's exit status, or -1 if it outlasts all pauses. */
static int pause_repeatedly(pid_t reader, int pauses)
{
	for (int i = 0, status; i < pauses; i++) {
		poll(NULL, 0, 5);
		kill(reader, SIGSTOP);
		assert_int_equal(waitpid(reader, &status, WUNTRACED), reader);
		if (!WIFSTOPPED(status))
			return WEXITSTATUS(status);
		kill(reader, SIGCONT);
	}
	return -1;
}

TEST(a_reader_outlasts_being_stopped)
{
	int ends[2], status;
	pid_t reader = start_reader(ends, 0);

	assert_int_equal(pause_repeatedly(reader, PAUSES), -1);
	assert_int_equal(write(ends[1], "x", 1), 1);
	assert_int_equal(waitpid(reader, &status, 0), reader);
	assert_int_equal(status, 0);
	close(ends[1]);
}

TEST(frequent_pauses_do_not_postpone_the_timeout)
{
	int ends[2];

	assert_int_equal(pause_repeatedly(start_reader(ends, 300), 6000), 1);
	close(ends[1]);
}
