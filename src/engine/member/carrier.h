/* Carries a stream of `peer connect` between a talk and a local socket (R34).
 *
 * The normal course:
 *   1. The command (peer/cmd/queries/connect.c) asks its daemon for a stream.
 *   2. That daemon sends a Query with `connect` (gateway/rpc_connect.c). The
 *      target connects to the service, and answers (member/answer/service.c).
 *   3. The caller's daemon passes the command one end of a socket pair.
 *   4. Both daemons run carrier_run, in the thread of the control connection
 *      and of the accepted one. core/query/duplex.h decides what they send.
 *   5. Once both directions have ended, the command gets its exit status.
 *
 * Any failure cuts the stream for good. Both ends then close their sockets, and
 * data that was under way is lost. No lock is needed.
 *
 * Tests: tests/unit/core/query/test_duplex.c,
 * tests/system/queries/test_connect.py.
 */
#ifndef MEMBER_CARRIER_H
#define MEMBER_CARRIER_H

#include "engine/member/member.h"
#include "io/transport/talk.h"

struct carrier {
	struct member *me;
	struct talk *talk;
	/* The service's socket, or the command's. The caller closes it. */
	int local;
	/* The command's control connection, or -1. The end of the local input
	 * counts only after a byte there, because a killed command ends its
	 * input too. */
	int witness;
	/* A copy of the service's entry in [queries], or NULL at the caller. */
	const struct config_query *entry;
	/* The other daemon, and the stream's description, for the log. */
	const struct addr *remote;
	const char *label;
};

/* Blocks until both directions have ended and arrived, and returns NULL. Or
 * returns why the stream was cut. Counts and logs both outcomes. The stream
 * must already be in the counter streams_in or streams_out. */
const char *carrier_run(const struct carrier *c);

#endif
