#include "engine/gateway/rpc_call.h"

#include "io/os/clock.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define PAUSE_MS 2

enum rpc_status rpc_fail(struct rpc_call *c, enum rpc_status status,
			 const char *fmt, ...)
{
	char text[400];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	buf_reset(&c->reason);
	buf_visible(&c->reason, text, strlen(text));
	return status;
}

bool rpc_is_cancelled(const struct rpc_client *c)
{
	return c->me->observer.is_ending(c->me->observer.ctx) ||
	       c->has_left(c->ctx);
}

bool rpc_pause(const struct rpc_call *c)
{
	(void)poll(NULL, 0, PAUSE_MS);
	return clock_ms() < c->request->deadline_ms &&
	       !rpc_is_cancelled(&c->client);
}
