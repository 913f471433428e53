/* --query and --confirm. Main thread; all return an exit status. */
#ifndef PEER_CMD_QUERY_H
#define PEER_CMD_QUERY_H

#include "io/settings/options.h"
#include "query/request.h"

int command_query(struct options *o);
/* After the sender has left the network. */
int command_confirm(struct options *o, const struct published *sent);
/* The same for writes to values, by the stamps of their records. */
int command_confirm_writes(struct options *o, struct bytes stamps);

#endif
