/* Carries out the calls of programs, the same for the library and for HTTP
 * (docs/library.md). These functions block. Any thread that holds no lock. */
#ifndef GATEWAY_RPC_H
#define GATEWAY_RPC_H

#include "engine/gateway/rpc_call.h"
#include "engine/query/round.h"

/* A call ends at most this long after its deadline, unless the disk stalls. A
 * census from afar, or after a dial, may add DIRECT_DELAY_MS. */
#define RPC_GRACE_MS 400

/* The first line of receipts and queries has `ok` and `summary`, and each
 * further one a member. */
enum rpc_status rpc_run(struct rpc_call *c);

/* Sends a request to the members for a client, under the daemon's identity.
 * Returns like wait_serve; ERR_KEY: the client may send no queries. */
enum err rpc_ask_members(const struct rpc_client *c, const struct request *q,
			 struct buf *lines, struct buf *summary);
/* Appends the records of the known machines. Returns false, with a reason, if
 * `all` needs machines that may be missing. */
bool rpc_read_machines(const struct member *me, bool all, struct buf *records,
		       struct buf *reason);

#endif
