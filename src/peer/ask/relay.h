/* A request through the control socket of the local daemon, for users without
 * the key. The command has these lines, and the answer is the summary in one
 * line, followed by the results:
 *
 *     relay DEADLINE / EXPECT / JSON / TAGS / NAME / DATA
 *
 * For receipts NAME is empty and DATA is the body of a Have. The deadline is
 * absolute, so a daemon that was stalled does not ask late. */
#ifndef PEER_ASK_RELAY_H
#define PEER_ASK_RELAY_H

#include "io/settings/options.h"
#include "query/request.h"

/* Does what round_run does, and returns an exit status. */
int relay_ask(const struct options *o, const struct request *q,
	      struct buf *lines, struct buf *summary);
/* A control_relay; ctx is the struct peer. */
int relay_serve(void *ctx, const char *text, bool owner, struct buf *out);

#endif
