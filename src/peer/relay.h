/* The daemon's side of the requests that it serves for users without the key.
 * They come over the control socket (peer/cmd/remote.h). docs/protocol.md has
 * their fields, under "Delegated requests". */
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
