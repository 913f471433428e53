/* The sockets between the processes of the agent. */
#include "deploy/channel.h"

#include "test.h"

#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAUSES 20

TEST(a_reader_outlasts_being_stopped)
{
	int ends[2], status;
	pid_t reader;

	assert_true(channel_pair(SOCK_STREAM, ends));
	reader = fork();
	assert_true(reader >= 0);
	if (reader == 0)
		_exit(getc(channel_reader(&ends[0])) != 'x');
	for (int i = 0; i < PAUSES; i++) {
		poll(NULL, 0, 5);
		kill(reader, SIGSTOP);
		assert_int_equal(waitpid(reader, &status, WUNTRACED), reader);
		assert_true(WIFSTOPPED(status));
		kill(reader, SIGCONT);
	}
	assert_int_equal(write(ends[1], "x", 1), 1);
	assert_int_equal(waitpid(reader, &status, 0), reader);
	assert_int_equal(status, 0);
	close(ends[0]);
	close(ends[1]);
}
