/* The transport for libnats. Its settings are a URL, and "asap", "buffered",
 * or "stream", which makes each send wait for JetStream's acknowledgement. */
#include "transport.h"

#if __has_include(<nats/nats.h>) /* the linters also run without it */
#include <err.h>
#include <nats/nats.h>
#include <string.h>

static natsConnection *connection;
static jsCtx *stream;
static receiver *deliver;

static void check(natsStatus status)
{
	if (status != NATS_OK)
		errx(1, "%s", natsStatus_GetText(status));
}

static void on_message(natsConnection *from, natsSubscription *subscription,
		       natsMsg *message, void *context)
{
	(void)from;
	(void)subscription;
	(void)context;
	deliver(natsMsg_GetData(message),
		(size_t)natsMsg_GetDataLength(message));
	natsMsg_Destroy(message);
}

void transport_open(char **settings, const char *topic, receiver *receive)
{
	natsOptions *options;
	natsSubscription *subscription;

	deliver = receive;
	check(natsOptions_Create(&options));
	check(natsOptions_SetURL(options, settings[0]));
	check(natsOptions_SetSendAsap(options,
				      strcmp(settings[1], "buffered") != 0));
	check(natsConnection_Connect(&connection, options));
	natsOptions_Destroy(options);
	if (strcmp(settings[1], "stream") == 0)
		check(natsConnection_JetStream(&stream, connection, NULL));
	if (!topic)
		return;
	check(natsConnection_Subscribe(&subscription, connection, topic,
				       on_message, NULL));
	check(natsSubscription_SetPendingLimits(subscription, -1, -1));
	transport_flush();
}

void transport_send(const char *topic, const void *data, size_t size)
{
	if (stream)
		check(js_Publish(NULL, stream, topic, data, (int)size, NULL,
				 NULL));
	else
		check(natsConnection_Publish(connection, topic, data,
					     (int)size));
}

void transport_end_burst(void)
{
	transport_flush();
}

void transport_flush(void)
{
	if (!stream)
		check(natsConnection_Flush(connection));
}
#endif
