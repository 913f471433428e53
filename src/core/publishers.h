/* Lists the runs whose messages a node has seen. Pure. */
#ifndef CORE_PUBLISHERS_H
#define CORE_PUBLISHERS_H

#include "core/node.h"

/* Appends "ADDRESS INCARNATION " for each run of which a message has arrived
 * after `since_ms`. */
void node_list_publishers(const struct node *n, int64_t since_ms,
			  struct buf *out);

#endif
