/* A call that the daemon is carrying out for a program. */
#ifndef GATEWAY_RPC_CALL_H
#define GATEWAY_RPC_CALL_H

#include "engine/gateway/rpc_request.h"
#include "engine/member/member.h"

#include <poll.h>

/* The most concurrent calls that wait for other members: 64 for a Python
 * AsyncPeer, and 64 for calls made by the handlers of its queries. */
#define RPC_ASKS_MAX 128
/* The most concurrent queries of one name, which is all that a handler takes.
 * One more could fail as `busy`, whereas a call refused here is retried. */
#define RPC_ONE_NAME_MAX 64
#define RPC_OTHERS_MAX 64
#define RPC_CALLS_MAX (RPC_ASKS_MAX + RPC_OTHERS_MAX)

/* The local program or command on whose behalf the daemon runs a request. */
struct rpc_client {
	struct member *me;
	/* why the client may not send queries, or NULL */
	const char *no_queries;
	bool (*has_left)(void *ctx);
	void *ctx;
	/* Polls as ready once the client seems to have disconnected. */
	struct pollfd hang_up;
	/* The call was cancelled to free its slot for another call. */
	atomic_bool displaced;
};

struct rpc_call {
	struct rpc_client client;
	const struct rpc_request *request;
	struct buf reason; /* why the call has failed, in one line */
	struct buf lines;  /* the result, as one JSON object per line */
	/* the call failed without effect, so a retry is safe */
	bool repeatable;
	struct rpc_call *next; /* links the list of running calls */
};

/* Formats the reason for a failure into c->reason, and returns `status`. */
enum rpc_status rpc_fail(struct rpc_call *c, enum rpc_status status,
			 const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Takes a slot among the running calls. If all are in use, cancels the oldest
 * call whose client has left. Failing that, sets c->reason and returns
 * false. */
bool rpc_take_slot(struct rpc_call *c);
void rpc_free_slot(struct rpc_call *c);
/* Returns whether the daemon is stopping, or the client has left. */
bool rpc_is_cancelled(const struct rpc_client *c);
/* Sleeps briefly. Returns false if the call is cancelled, or its time is up. */
bool rpc_pause(const struct rpc_call *c);

#endif
