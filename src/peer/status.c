#include "peer/status.h"

#include "gateway/http/api.h"
#include "hooks/hooks.h"
#include "io/admin/http.h"
#include "map/map.h"
#include "member/hub.h"
#include "member/report.h"
#include "member/seeds.h"
#include "peer/stdio/output.h"

static void tell(void *ctx, struct figures *f)
{
	struct peer *p = ctx;

	report_figures(&p->member, p->started_ms, output_lost(p->output), f);
	hooks_tell(p->hooks, f);
	report_rejected(&p->member, f);
}

void peer_status(struct peer *p, struct buf *out)
{
	figures_print(tell, p, false, out);
}

/* It has joined when it has a neighbor, or is the first. */
static const char *trouble(void *ctx)
{
	struct neighbor neighbors[LINK_SLOTS];
	struct peer *p = ctx;

	return hub_neighbors(p->member.hub, neighbors) > 0
		       ? NULL
		       : seeds_trouble(p->member.seeds);
}

enum err peer_http_start(struct peer *p)
{
	struct http_pages pages = { .ctx = p,
				    .figures = tell,
				    .trouble = trouble,
				    .api = api_handlers(p->api),
				    .more = { p->map, map_answer } };

	return http_start(p->http, &pages, p->member.log);
}
