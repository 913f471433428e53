/* Requests on the control socket of the local daemon. */
#ifndef LIBRARY_ASK_H
#define LIBRARY_ASK_H

#include "library/handle.h"

/* Makes a call of gateway/rpc.h, and waits for a daemon that is restarting.
 * timeout_ms: as in the request. The caller frees *json. */
int ask_call(seedpeer *p, const char *request, int timeout_ms,
	     const atomic_bool *cancel, char **json);
/* Fails if the local daemon is running, and is too old for calls. */
int ask_check_daemon(seedpeer *p);

#endif
