/* The parts of a node, for the core and for tests that inspect it. */
#ifndef CORE_NODE_PARTS_H
#define CORE_NODE_PARTS_H

#include "core/gossip/gossip.h"
#include "core/membership/membership.h"
#include "core/values/exchange.h"
#include "core/values/expected.h"

struct node {
	struct neighbors n;
	struct membership m;
	struct gossip g;
	struct value_exchange *x; /* NULL if the node holds no values */
	/* The machines whose values the node waits for; NULL if it holds no
	 * values. */
	struct expected *expected;
};

#endif
