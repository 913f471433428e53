/* The transport for libnats. Its settings are a URL, and "asap" or "buffered".
 */
#include "transport.h"

#if __has_include(<nats/nats.h>) /* the linters also run without it */
#include <err.h>
#include <nats/nats.h>
#include <string.h>

static natsConnection *connection;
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
				      strcmp(settings[1], "asap") == 0));
	check(natsConnection_Connect(&connection, options));
	natsOptions_Destroy(options);
	if (!topic)
		return;
	check(natsConnection_Subscribe(&subscription, connection, topic,
				       on_message, NULL));
	check(natsSubscription_SetPendingLimits(subscription, -1, -1));
	transport_flush();
}

void transport_send(const char *topic, const void *data, size_t size)
{
	check(natsConnection_Publish(connection, topic, data, (int)size));
}

void transport_end_burst(void)
{
	transport_flush();
}

void transport_flush(void)
{
	check(natsConnection_Flush(connection));
}
#endif
