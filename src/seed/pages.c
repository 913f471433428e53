/* The HTTP pages of a seed. */
#include "io/admin/http.h"
#include "map/map.h"
#include "seed/seed.h"

static void fill_seed_view(void *ctx, const struct msg_look *m,
			   struct addr room[WANT_LIST_MAX], struct message *out)
{
	(void)m; /* a seed stores no messages, so there is none to trace */
	view_fill(ctx, room, out);
}

/* Starts the seed's HTTP pages. /healthz gets no `trouble` callback, because a
 * seed that answers at all is healthy. */
enum err seed_http_start(struct seed *s, struct http *h, struct map **map)
{
	const struct map_host host = { .ctx = s,
				       .is_seed = true,
				       .to_peers = s->to_peers,
				       .to_seeds = s->to_us,
				       .config = &s->config,
				       .view = fill_seed_view };
	enum err e = map_new(map, &host);
	struct http_pages pages = { .ctx = s,
				    .figures = seed_tell,
				    .more = { *map, map_answer } };

	return e == ERR_OK ? http_start(h, &pages, s->log) : e;
}
