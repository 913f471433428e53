#include "io/admin/http.h"

#include "io/admin/http_server.h"
#include "io/admin/mhd.h"
#include "io/net/lookup.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct http {
	struct http_server *server; /* NULL: not started */
	int fd;                     /* listens */
	struct addr bound;
};

static enum err refuse(enum err e, const struct config_http *c,
		       const char *reason, struct buf *why)
{
	buf_fmt(why, "[http] listen = %s: %s", c->listen, reason);
	return e;
}

/* The key of the network is no help here: whoever reaches it may ask. */
static enum err find_place(const struct config_http *c, struct addr *out,
			   struct buf *why)
{
	struct addr addrs[SOCK_RESOLVE_MAX];
	char host[HOST_MAX];
	uint16_t port;
	size_t n = 0;
	enum err e = hostport_split(c->listen, true, host, &port);

	if (e == ERR_OK)
		e = lookup(host, port, NULL, LOOKUP_SLOW_MS, addrs, &n);
	if (e == ERR_RESOLVER)
		return refuse(e, c, err_text(e), why);
	if (e != ERR_OK)
		return refuse(ERR_CONFIG, c, "no such host", why);
	if (!addr_is_loopback(&addrs[0]) && !c->open)
		return refuse(
			ERR_CONFIG, c,
			"not loopback, which exposes the status without "
			"authentication; set [http] public = yes to allow it",
			why);
	*out = addrs[0];
	return ERR_OK;
}

/* Finds the address and loads the library. */
static enum err prepare(const struct config_http *c, struct addr *out,
			struct buf *why)
{
	enum err e = find_place(c, out, why);
	const char *error = e == ERR_OK ? mhd_load() : NULL;

	return error == NULL ? e : refuse(ERR_SYSTEM, c, error, why);
}

enum err http_check(const struct config_http *c, struct buf *why)
{
	struct addr place;

	return c->listen[0] == '\0' ? ERR_OK : prepare(c, &place, why);
}

enum err http_open(struct http **out, const struct config_http *c, bool quiet,
		   struct buf *why)
{
	struct addr place;
	struct http *h;
	enum err e;

	*out = NULL;
	if (c->listen[0] == '\0' && c->page != PAGE_NO && !quiet)
		buf_str(why,
			"[http] page is not shown: [http] listen is empty\n");
	if (c->listen[0] == '\0')
		return ERR_OK;
	h = calloc(1, sizeof *h);
	if (h == NULL)
		return refuse(ERR_NOMEM, c, err_text(ERR_NOMEM), why);
	h->fd = -1;
	e = prepare(c, &place, why);
	/* A seed and the peers of a machine share a configuration: the second
	 * one to start runs without HTTP. */
	if (e == ERR_OK && sock_listen(&place, &h->fd, &h->bound) != ERR_OK &&
	    !quiet)
		buf_fmt(why, "[http] listen = %s: %s; running without HTTP\n",
			c->listen, strerror(errno));
	if (h->fd >= 0)
		*out = h;
	else
		free(h);
	return e;
}

enum err http_start(struct http *h, const struct http_pages *p, struct log *log)
{
	if (h == NULL)
		return ERR_OK;
	h->server = http_server_start(h->fd, p);
	if (h->server == NULL)
		return ERR_SYSTEM;
	log_event(log, LOG_INFO, KIND_START, WAY_NONE, "http", &h->bound,
		  "/metrics /healthz /status%s", p->api != NULL ? " /v1" : "");
	return ERR_OK;
}

void http_close(struct http *h)
{
	if (h == NULL)
		return;
	if (h->server != NULL)
		http_server_stop(h->server);
	sock_close(h->fd);
	free(h);
}
