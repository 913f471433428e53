/* Turns the errors of the lower modules into exit statuses and lines on stderr.
 */
#ifndef PEER_VERDICT_H
#define PEER_VERDICT_H

#include "base/buf.h"
#include "io/os/exits.h"

int exit_status_of(enum err e);
/* Converts the result of starting the peer into an exit status. Prints the
 * lines of *why on stderr, or the error itself if there are none, and frees
 * *why. */
int start_verdict(enum err e, struct buf *why);
/* Returns the exit status of `post`. `queuing` and `confirming` are the enum
 * rpc_status of its two steps. */
int post_exit_status(int queuing, bool skipped_input, int confirming);

#endif
