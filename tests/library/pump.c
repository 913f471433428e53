/* usage: pump send|sendv|receive COUNT [KEY VALUE]...
 * Publishes COUNT messages of 256 bytes once stdin has a byte, or receives so
 * many. Then prints "done". Ends on SIGTERM. */
#include "check.h"

#include <signal.h>

#define SIZE 256
#define AT_ONCE 1000

static seedpeer *_Atomic peer;

static void stop(int number)
{
	(void)number;
	seedpeer_stop(peer);
}

static void publish(long count, bool singly)
{
	static char text[SIZE];
	struct iovec v[AT_ONCE];

	memset(text, 'x', SIZE);
	for (int i = 0; i < AT_ONCE; i++)
		v[i] = (struct iovec){ text, SIZE };
	CHECK(getchar() != EOF);
	for (; singly && count > 0; count--)
		OK(seedpeer_send(peer, NULL, text, SIZE));
	for (; count > 0; count -= AT_ONCE) {
		int n = count < AT_ONCE ? (int)count : AT_ONCE;

		CHECK(seedpeer_sendv(peer, NULL, v, n) == n);
	}
	OK(seedpeer_flush(peer, PATIENCE_MS));
}

static void receive(long count)
{
	const struct seedpeer_event *e;

	for (; count > 0; count--) {
		OK(seedpeer_receive(peer, &e, -1));
		CHECK(e->kind == SEEDPEER_MESSAGE && e->size == SIZE);
		seedpeer_release(e);
	}
}

int main(int argc, char **argv)
{
	const struct seedpeer_event *e;

	CHECK(argc >= 3);
	peer = seedpeer_new();
	OK(sigaction(SIGTERM, &(struct sigaction){ .sa_handler = stop }, NULL));
	for (int i = 3; i < argc; i += 2)
		OK(seedpeer_set(peer, argv[i], argv[i + 1]));
	OK(seedpeer_start(peer));
	if (strcmp(argv[1], "receive") == 0)
		receive(strtol(argv[2], NULL, 10));
	else
		publish(strtol(argv[2], NULL, 10),
			strcmp(argv[1], "send") == 0);
	CHECK(write(STDOUT_FILENO, "done\n", 5) == 5);
	FAILS(seedpeer_receive(peer, &e, -1), ECANCELED, "stopped");
	seedpeer_free(peer);
	return 0;
}
