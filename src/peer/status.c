#include "peer/status.h"

#include "gateway/http/api.h"
#include "io/admin/http.h"
#include "map/map.h"
#include "member/hub.h"
#include "member/report.h"
#include "member/seeds.h"

/* It has joined when it has a neighbor, or is the first. */
static const char *trouble(void *ctx)
{
	struct peer *p = ctx;

	return hub_neighbor_count(p->run.member.hub) > 0
		       ? NULL
		       : seeds_trouble(p->run.member.seeds);
}

enum err peer_http_start(struct peer *p)
{
	struct http_pages pages = { .ctx = p,
				    .figures = report_figures,
				    .trouble = trouble,
				    .api = api_handlers(p->api),
				    .more = { p->map, map_answer } };

	return http_start(p->http, &pages, p->run.member.log);
}
