/* The store for libnats: the bucket "v". Its setting is a URL. */
#include "store.h"

#if __has_include(<nats/nats.h>) /* the linters also run without it */
#include <err.h>
#include <nats/nats.h>
#include <stdio.h>

#define WAIT_MS 60000

static kvStore *bucket;

static void check(natsStatus status)
{
	if (status != NATS_OK)
		errx(1, "%s", natsStatus_GetText(status));
}

static kvStore *open_bucket(const char *url)
{
	natsOptions *options;
	natsConnection *connection;
	jsCtx *context;
	kvStore *opened;

	check(natsOptions_Create(&options));
	check(natsOptions_SetURL(options, url));
	check(natsOptions_SetSendAsap(options, true));
	check(natsConnection_Connect(&connection, options));
	natsOptions_Destroy(options);
	check(natsConnection_JetStream(&context, connection, NULL));
	check(js_KeyValue(&opened, context, "v"));
	return opened;
}

static void give(kvEntry *entry, value_callback *take)
{
	take(kvEntry_Value(entry), (size_t)kvEntry_ValueLen(entry));
	kvEntry_Destroy(entry);
}

void store_open(const char *setting)
{
	bucket = open_bucket(setting);
}

void store_put(const char *key, const void *data, size_t size)
{
	check(kvStore_Put(NULL, bucket, key, data, (int)size));
}

void store_get(const char *key, value_callback *take)
{
	kvEntry *entry;

	check(kvStore_Get(&entry, bucket, key));
	give(entry, take);
}

void store_list(const char *parent, value_callback *take)
{
	char pattern[64];
	kvWatcher *watcher;
	kvEntry *entry;

	snprintf(pattern, sizeof pattern, "%s.>", parent);
	check(kvStore_Watch(&watcher, bucket, pattern, NULL));
	for (;;) {
		check(kvWatcher_Next(&entry, watcher, WAIT_MS));
		if (!entry)
			break;
		give(entry, take);
	}
	kvWatcher_Destroy(watcher);
}

void store_follow(const char *setting, const char *key, value_callback *take)
{
	kvWatcher *watcher;
	kvEntry *entry;

	check(kvStore_Watch(&watcher, open_bucket(setting), key, NULL));
	for (;;) {
		check(kvWatcher_Next(&entry, watcher, WAIT_MS));
		if (entry) /* NULL marks the end of the initial values */
			give(entry, take);
	}
}
#endif
