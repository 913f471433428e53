/* caller.h for libseedpeer. Its setting is a configuration file. */
#include <err.h>
#include <errno.h>
#include <seedpeer.h>
#include <string.h>

#include "caller.h"

static seedpeer *peer;

struct echo {
	const void *data;
	size_t size;
	bool equal;
};

static void check(int result)
{
	if (result < 0)
		errx(1, "%s", seedpeer_error());
}

void caller_open(const char *setting)
{
	peer = seedpeer_new();
	if (!peer)
		errx(1, "out of memory");
	check(seedpeer_load(peer, setting));
	check(seedpeer_set(peer, "receive", "no"));
	check(seedpeer_start(peer));
}

void caller_serve(void)
{
	const struct seedpeer_event *event;

	check(seedpeer_serve(peer, "echo"));
	for (;;) {
		check(seedpeer_receive(peer, &event, -1));
		check(seedpeer_reply(event, 1, event->data, event->size));
		seedpeer_release(event);
	}
}

static void compare(void *echo, const struct seedpeer_result *result)
{
	struct echo *e = echo;

	e->equal = result->size == e->size &&
		   memcmp(result->data, e->data, e->size) == 0;
}

bool caller_query(const void *data, size_t size)
{
	static const char *const machines[] = { "host1", NULL };
	struct seedpeer_selection selection = { .machines = machines };
	struct echo echo = { data, size, false };
	int result = seedpeer_query(peer, "echo", data, size, &selection, -1,
				    compare, &echo);

	if (result == -EREMOTEIO)
		warnx("%s", seedpeer_error());
	else
		check(result);
	return result == 0 && echo.equal;
}

void caller_publish(uint64_t number, const void *data, size_t size)
{
	struct seedpeer_publication message = { .topic = "0",
						.data = data,
						.size = size,
						.sender = "till",
						.number = number };
	struct seedpeer_sent sent;

	check(seedpeer_publish(peer, &message, -1, &sent));
	if (sent.queued || sent.repeated)
		errx(1, "a message is only queued, or is a repetition");
}
