/* Requests on the control socket of the local daemon. */
#ifndef LIBRARY_ASK_H
#define LIBRARY_ASK_H

#include "library/handle.h"

/* Sends an RPC request (gateway/rpc.h) to the local daemon, and retries while
 * the daemon restarts. timeout_ms must match the deadline in the request.
 * Returns 0 with the answer in *json, which the caller frees, or -errno. */
int ask_daemon_rpc(seedpeer *p, const char *request, int timeout_ms,
		   const atomic_bool *cancel, char **json);
/* Returns -ENOTSUP if the local daemon runs but is too old for RPCs, or else
 * 0. */
int ask_check_rpc_support(seedpeer *p);

#endif
