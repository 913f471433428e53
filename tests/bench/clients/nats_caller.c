/* caller.h for libnats. Its setting is a URL. */
#include "caller.h"

#if __has_include(<nats/nats.h>) /* the linters also run without it */
#include <err.h>
#include <nats/nats.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { TIMEOUT_MS = 5000 };

static natsConnection *connection;
static jsCtx *stream;

static void check(natsStatus status)
{
	if (status != NATS_OK)
		errx(1, "%s", natsStatus_GetText(status));
}

void caller_open(const char *setting)
{
	natsOptions *options;

	check(natsOptions_Create(&options));
	check(natsOptions_SetURL(options, setting));
	check(natsOptions_SetSendAsap(options, true));
	check(natsConnection_Connect(&connection, options));
	natsOptions_Destroy(options);
	check(natsConnection_JetStream(&stream, connection, NULL));
}

static void on_request(natsConnection *from, natsSubscription *subscription,
		       natsMsg *message, void *context)
{
	(void)subscription;
	(void)context;
	check(natsConnection_Publish(from, natsMsg_GetReply(message),
				     natsMsg_GetData(message),
				     natsMsg_GetDataLength(message)));
	natsMsg_Destroy(message);
}

void caller_serve(void)
{
	natsSubscription *subscription;

	check(natsConnection_Subscribe(&subscription, connection, "echo",
				       on_request, NULL));
	for (;;)
		pause();
}

bool caller_query(const void *data, size_t size)
{
	natsMsg *reply = NULL;
	bool equal = natsConnection_Request(&reply, connection, "echo", data,
					    (int)size, TIMEOUT_MS) == NATS_OK &&
		     natsMsg_GetDataLength(reply) == (int)size &&
		     memcmp(natsMsg_GetData(reply), data, size) == 0;

	natsMsg_Destroy(reply);
	return equal;
}

void caller_publish(uint64_t number, const void *data, size_t size)
{
	char id[32];
	jsPubOptions options = { .MsgId = id };
	jsPubAck *ack;

	snprintf(id, sizeof id, "till-%llu", (unsigned long long)number);
	check(js_Publish(&ack, stream, "0", data, (int)size, &options, NULL));
	if (ack->Duplicate)
		errx(1, "a message is a repetition");
	jsPubAck_Destroy(ack);
}
#endif
