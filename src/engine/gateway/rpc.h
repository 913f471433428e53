/* Executes the calls that programs make through the library or HTTP
 * (docs/library.md). These functions block, so the caller must hold no lock. */
#ifndef GATEWAY_RPC_H
#define GATEWAY_RPC_H

#include "engine/gateway/rpc_call.h"
#include "engine/query/round.h"

/* A call ends at most this long after its deadline, unless the disk stalls.
 * Listing the members over a slow route, or after a dial, may add
 * DIRECT_DELAY_MS. */
#define RPC_GRACE_MS 400

/* Executes a call, and puts its result into c->lines. For receipts and queries,
 * the first JSON line has `ok` and `summary`; each further line is one
 * member. */
enum rpc_status rpc_run(struct rpc_call *c);

/* Sends a client's request to the members, under the daemon's identity. Returns
 * the result of wait_serve_request, or ERR_KEY if the client may not send
 * queries. */
enum err rpc_ask_members(const struct rpc_client *c, const struct request *q,
			 struct buf *lines, struct buf *summary);
/* Appends the records of the known machines. Returns false, with a reason, if
 * `all` is set and the list may be incomplete. */
bool rpc_read_machines(const struct member *me, bool all, struct buf *records,
		       struct buf *reason);

#endif
