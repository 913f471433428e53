#include "engine/gateway/rpc_call.h"

#include "io/os/clock.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <utlist.h>

#define PAUSE_MS 2

static struct mutex mu = { PTHREAD_MUTEX_INITIALIZER }; /* places.mu */
/* The running calls, oldest first. Those that wait for members are counted
 * apart, so that they cannot keep publishers out. */
static struct rpc_call *places[2];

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

bool rpc_take_place(struct rpc_call *c)
{
	struct rpc_call **list = &places[c->request->verb >= RPC_CONFIRM], *k;
	int taken, most = list == places ? RPC_OTHERS_MAX : RPC_ASKS_MAX;

	mutex_lock(&mu);
	LL_COUNT(*list, k, taken);
	for (k = *list; k != NULL && taken >= most; k = k->next) {
		if (poll(&k->client.hang_up, 1, 0) > 0) {
			k->client.displaced = true;
			LL_DELETE(*list, k);
			taken--;
		}
	}
	if (taken < most)
		LL_APPEND(*list, c);
	mutex_unlock(&mu);
	return taken < most;
}

void rpc_free_place(struct rpc_call *c)
{
	mutex_lock(&mu);
	if (!c->client.displaced)
		LL_DELETE(places[c->request->verb >= RPC_CONFIRM], c);
	mutex_unlock(&mu);
}

bool rpc_is_cancelled(const struct rpc_client *c)
{
	return c->me->observer.is_ending(c->me->observer.ctx) ||
	       c->displaced || c->has_left(c->ctx);
}

bool rpc_pause(const struct rpc_call *c)
{
	(void)poll(NULL, 0, PAUSE_MS);
	return clock_ms() < c->request->deadline_ms &&
	       !rpc_is_cancelled(&c->client);
}
