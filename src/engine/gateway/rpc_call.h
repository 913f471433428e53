/* A call that the daemon is carrying out for a program. */
#ifndef GATEWAY_RPC_CALL_H
#define GATEWAY_RPC_CALL_H

#include "engine/gateway/rpc_request.h"
#include "engine/member/member.h"

#include <poll.h>

/* Places for calls that wait for members: 64 for an AsyncPeer, and as many for
 * the handlers of its queries. */
#define RPC_ASKS_MAX 128
/* A program takes no more queries of one name. A further one could end as
 * `busy`, whereas a refused one is retried. */
#define RPC_ONE_NAME_MAX 64
#define RPC_OTHERS_MAX 64
#define RPC_CALLS_MAX (RPC_ASKS_MAX + RPC_OTHERS_MAX)

/* Whoever has made a call, or has delegated a request. */
struct rpc_client {
	struct member *me;
	const char *no_queries; /* why it may send none; or NULL */
	bool (*has_left)(void *ctx);
	void *ctx;
	struct pollfd hang_up; /* has an event once it seems to have gone */
	atomic_bool displaced; /* another call has taken its place */
};

struct rpc_call {
	struct rpc_client client;
	const struct rpc_request *request;
	struct buf reason;     /* of a failure; one line */
	struct buf lines;      /* the result: a JSON object on each */
	bool repeatable;       /* it has failed, and has changed nothing */
	struct rpc_call *next; /* that has a place */
};

/* Sets the reason, and returns the status. */
enum rpc_status rpc_fail(struct rpc_call *c, enum rpc_status status,
			 const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Takes a place among the running calls. If all are taken, it cancels the
 * oldest call whose client has gone. If there is none, it sets the reason and
 * returns false. */
bool rpc_take_place(struct rpc_call *c);
void rpc_free_place(struct rpc_call *c);
/* Returns whether the daemon is stopping, or the client has left. */
bool rpc_is_cancelled(const struct rpc_client *c);
/* Sleeps briefly. Returns false if the call is cancelled, or its time is up. */
bool rpc_pause(const struct rpc_call *c);

#endif
