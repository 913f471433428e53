/* Turns the errors of the lower modules into exit statuses and lines on stderr.
 */
#ifndef PEER_VERDICT_H
#define PEER_VERDICT_H

#include "base/buf.h"
#include "io/os/exits.h"

int exit_status_of(enum err e);
/* Returns the exit status of a start. Prints each line of *why, or else the
 * error itself, and frees *why. */
int start_verdict(enum err e, struct buf *why);
/* Returns the exit status of `post`. Both results are an enum rpc_status. */
int post_verdict(int queuing, bool skipped_input, int confirming);

#endif
