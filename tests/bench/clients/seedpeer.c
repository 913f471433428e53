/* The transport for libseedpeer. Its setting is a configuration file. */
#include <err.h>
#include <pthread.h>
#include <seedpeer.h>

#include "transport.h"

static seedpeer *peer;
static receiver *deliver;

static void check(int result)
{
	if (result < 0)
		errx(1, "%s", seedpeer_error());
}

static void *read_events(void *unused)
{
	const struct seedpeer_event *event;

	(void)unused;
	while (seedpeer_receive(peer, &event, -1) == 0) {
		if (event->kind != SEEDPEER_MESSAGE)
			errx(1, "messages were lost (event %d)", event->kind);
		deliver(event->data, event->size);
		seedpeer_release(event);
	}
	errx(1, "%s", seedpeer_error());
}

void transport_open(char **settings, const char *topic, receiver *receive)
{
	pthread_t thread;

	deliver = receive;
	peer = seedpeer_new();
	if (!peer)
		errx(1, "out of memory");
	check(seedpeer_load(peer, settings[0]));
	check(topic ? seedpeer_set(peer, "topic", topic)
		    : seedpeer_set(peer, "receive", "no"));
	check(seedpeer_start(peer));
	if (topic && pthread_create(&thread, NULL, read_events, NULL) != 0)
		errx(1, "cannot start a thread");
}

void transport_send(const char *topic, const void *data, size_t size)
{
	check(seedpeer_send(peer, topic, data, size));
}

void transport_end_burst(void)
{
}

void transport_flush(void)
{
	check(seedpeer_flush(peer, -1));
}
