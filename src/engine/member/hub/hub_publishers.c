#include "engine/member/hub/hub_publishers.h"

#include "core/publishers.h"
#include "engine/member/hub/hub_impl.h"
#include "io/os/clock.h"

void hub_list_publishers(struct hub *h, int64_t age_ms, struct buf *out)
{
	mutex_lock(&h->mu);
	node_list_publishers(h->node, clock_ms() - age_ms, out);
	mutex_unlock(&h->mu);
}
