/* The HTTP pages of a seed. */
#include "io/admin/http.h"
#include "map/map.h"
#include "seed/seed.h"

static void view(void *ctx, const struct msg_look *m,
		 struct addr room[WANT_LIST_MAX], struct message *out)
{
	(void)m; /* it carries no messages */
	view_fill(ctx, room, out);
}

/* /healthz needs no `trouble`: a seed that answers is healthy. */
enum err seed_http_start(struct seed *s, struct http *h, struct map **map)
{
	const struct map_host host = { .ctx = s,
				       .is_seed = true,
				       .to_peers = s->to_peers,
				       .to_seeds = s->to_us,
				       .config = &s->config,
				       .view = view };
	enum err e = map_new(map, &host);
	struct http_pages pages = { .ctx = s,
				    .figures = seed_tell,
				    .more = { *map, map_answer } };

	return e == ERR_OK ? http_start(h, &pages, s->log) : e;
}
