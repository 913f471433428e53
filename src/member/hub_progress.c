/* Reports how far a member has come in joining the network. */
#include "member/hub_impl.h"

struct join_progress hub_progress(struct hub *h)
{
	struct join_progress p;

	mutex_lock(&h->mu);
	p = (struct join_progress){ .outlook = node_outlook(h->node),
				    .linked_ms = h->linked_ms,
				    .settled = h->settled,
				    .stopping = h->stopping };
	mutex_unlock(&h->mu);
	return p;
}
