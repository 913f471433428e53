#include "peer/verdict.h"

#include "engine/gateway/rpc_request.h"
#include "io/os/complain.h"

#include <errno.h>
#include <string.h>

int exit_status_of(enum err e)
{
	switch (e) {
	case ERR_OK:
		return EXIT_DONE;
	case ERR_NOT_FOUND: /* no seed answers */
	case ERR_TIMEOUT:   /* no daemon answers */
		return EXIT_UNREACHABLE;
	case ERR_CONFIG:
	case ERR_VERSION: /* a later release wrote a state file */
		return EXIT_CONFIG;
	default:
		return EXIT_FAILED;
	}
}

int start_verdict(enum err e, struct buf *why)
{
	if (e != ERR_OK && why->len == 0)
		complain("peer: start: %s\n",
			 e == ERR_SYSTEM ? strerror(errno) : err_text(e));
	complain_lines("peer", why);
	return exit_status_of(e);
}

int post_exit_status(int queuing, bool skipped_input, int confirming)
{
	if (queuing >= RPC_UNAVAILABLE)
		return EXIT_UNREACHABLE;
	if (queuing != RPC_OK || skipped_input)
		return EXIT_FAILED;
	return confirming == RPC_OK ? EXIT_DONE : EXIT_QUEUED;
}
