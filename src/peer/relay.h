/* The daemon's side of the requests that it serves for users without the key.
 * They come over the control socket (peer/cmd/remote.h), as these lines:
 *
 *     relay [flags FLAGS / [NAMES / GROUP / UNTIL /]] DEADLINE / EXPECT / JSON
 * / TAGS / NAME / DATA [/ expect] relay inspect / VERB / json or text / TOPIC /
 * ARGUMENT
 *
 * The first is a query; for receipts NAME is empty and DATA is the body of a
 * Have. FLAGS has "a" for --all, "n" for --no-cancel, and "w" if DATA is the
 * stamps of writes in base64. Its deadline is absolute, so a daemon that was
 * stalled does not ask late. In the second, ARGUMENT is a message ID for
 * "trace", a name for "forget", and hexadecimal data for "publish". The answer
 * is a line for stderr, which may be empty, followed by the output.
 *
 * The flag "m" announces NAMES, GROUP and UNTIL, and "s", "l", "p" and "f"
 * stand for `sheet`, `lists`, `applied` and `fresh`; see struct request. The
 * verbs "some-members" and "some-machines" have the ARGUMENT "TAGS NAMES".
 *
 * EXPECT is 1 by default, so the line "expect" marks an explicit --expect 1.
 * It is no flag because older daemons refuse unknown flags, but ignore it. */
#ifndef PEER_RELAY_H
#define PEER_RELAY_H

#include "base/buf.h"

#define INSPECT_PREFIX "inspect\n"
#define FLAGS_PREFIX "flags "
#define RELAY_EXPECT_GIVEN "expect"
#define RELAY_BUSY "the daemon is relaying too many requests"
#define RELAY_SOME "some-"
#define RELAY_MALFORMED "the request is malformed or too long to relay"

/* A control_relay; ctx is the struct peer. */
int relay_serve(void *ctx, const char *text, int owner_fd, struct buf *out);

#endif
