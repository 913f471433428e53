#include "core/publishers.h"

#include "core/node_parts.h"

#include <inttypes.h>

void node_list_publishers(const struct node *n, int64_t since_ms,
			  struct buf *out)
{
	for (const struct origin *r = n->g.origins.oldest; r != nullptr;
	     r = r->next)
		if (r->active_ms > since_ms && r->covered.n > 0)
			buf_fmt(out, "%s %" PRIu64 " ",
				addr_text(&r->id.addr).s, r->id.incarnation);
}
