/* The store for libseedpeer. Its setting is a configuration file. */
#include <err.h>
#include <seedpeer.h>
#include <stdio.h>
#include <stdlib.h>

#include "store.h"

static seedpeer *peer;

static void check(int result)
{
	if (result < 0)
		errx(1, "%s", seedpeer_error());
}

static seedpeer *start(const char *path)
{
	seedpeer *p = seedpeer_new();

	if (!p)
		errx(1, "out of memory");
	check(seedpeer_load(p, path));
	check(seedpeer_set(p, "receive", "no"));
	check(seedpeer_start(p));
	return p;
}

void store_open(const char *setting)
{
	peer = start(setting);
}

void store_put(const char *key, const void *data, size_t size)
{
	check(seedpeer_put(peer, key, data, size));
}

void store_get(const char *key, value_callback *take)
{
	struct seedpeer_value *value;

	check(seedpeer_get(peer, key, &value));
	take(value->data, value->size);
	free(value);
}

static void give(void *take, const struct seedpeer_value *value)
{
	(*(value_callback **)take)(value->data, value->size);
}

void store_list(const char *parent, value_callback *take)
{
	char pattern[64];

	snprintf(pattern, sizeof pattern, "%s.>", parent);
	check(seedpeer_list(peer, pattern, give, (void *)&take));
}

void store_follow(const char *setting, const char *key, value_callback *take)
{
	seedpeer *follower = start(setting);
	const struct seedpeer_event *event;

	check(seedpeer_follow(follower, key));
	for (;;) {
		check(seedpeer_receive(follower, &event, -1));
		if (event->kind != SEEDPEER_VALUE)
			errx(1, "the follower got event %d", event->kind);
		take(event->value->data, event->value->size);
		seedpeer_release(event);
	}
}
