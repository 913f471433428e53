#include "io/admin/http.h"

#include "io/admin/http_server.h"
#include "io/admin/mhd.h"
#include "io/net/sock.h"
#include "io/os/complain.h"
#include "io/os/exits.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct http {
	struct http_server *server; /* NULL: not started */
	int fd;                     /* listens */
	struct addr bound;
};

static int refuse(int status, const char *program, const char *listen,
		  const char *why)
{
	complain("%s: [http] listen = %s: %s\n", program, listen, why);
	return status;
}

/* The key of the network is no help here: whoever reaches it may ask. */
static int find_place(const char *program, const struct config_http *c,
		      struct addr *out)
{
	struct addr addrs[SOCK_RESOLVE_MAX];
	char host[HOST_MAX];
	uint16_t port;
	size_t n = 0;
	enum err e = hostport_split(c->listen, true, host, &port);

	if (e == ERR_OK)
		e = sock_resolve(host, port, addrs, &n);
	if (e == ERR_RESOLVER)
		return refuse(EXIT_FAILED, program, c->listen, err_text(e));
	if (e != ERR_OK)
		return refuse(EXIT_CONFIG, program, c->listen, "no such host");
	if (!addr_is_loopback(&addrs[0]) && !c->open)
		return refuse(
			EXIT_CONFIG, program, c->listen,
			"not loopback, which exposes the status without "
			"authentication; set [http] public = yes to allow it");
	*out = addrs[0];
	return EXIT_DONE;
}

/* Finds the address and loads the library. Returns an exit status. */
static int prepare(const char *program, const struct config_http *c,
		   struct addr *out)
{
	int status = find_place(program, c, out);
	const char *error = status == EXIT_DONE ? mhd_load() : NULL;

	return error == NULL ? status
			     : refuse(EXIT_FAILED, program, c->listen, error);
}

int http_check(const char *program, const struct config_http *c)
{
	struct addr place;

	return c->listen[0] == '\0' ? EXIT_DONE : prepare(program, c, &place);
}

int http_open(struct http **out, const char *program,
	      const struct config_http *c, bool quiet)
{
	struct addr place;
	struct http *h;
	int status;

	*out = NULL;
	if (c->listen[0] == '\0' && c->page != PAGE_NO && !quiet)
		complain("%s: [http] page is not shown: [http] listen is "
			 "empty\n",
			 program);
	if (c->listen[0] == '\0')
		return EXIT_DONE;
	h = calloc(1, sizeof *h);
	if (h == NULL)
		return refuse(EXIT_FAILED, program, c->listen,
			      err_text(ERR_NOMEM));
	h->fd = -1;
	status = prepare(program, c, &place);
	/* A seed and the peers of a machine share a configuration: the second
	 * one to start runs without HTTP. */
	if (status == EXIT_DONE &&
	    sock_listen(&place, &h->fd, &h->bound) != ERR_OK && !quiet)
		complain("%s: [http] listen = %s: %s; running without HTTP\n",
			 program, c->listen, strerror(errno));
	if (h->fd >= 0)
		*out = h;
	else
		free(h);
	return status;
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
