#include "io/http.h"

#include "io/complain.h"
#include "io/exits.h"
#include "io/admin/mhd.h"
#include "io/sock.h"
#include "io/thread.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Connections that are served at a time: Prometheus, a probe and a person need
 * three. The library is allowed some more: it tells us of a new one when it has
 * been let in, and of an old one's end a moment later. */
#define PLACES 64
#define PLACES_MORE 32
#define SILENCE_S 5 /* then a connection is closed */
/* Of one connection, taken as it is needed. A browser sends the cookies of all
 * that this host serves, and the library keeps them twice. */
#define MEMORY_BYTES ((size_t)128 * 1024)

struct place {
	int fd;         /* the library's; -1: free */
	uint64_t since; /* a number that grows with each connection */
};

/* Once it runs, all but `daemon` belongs to its thread. */
struct http {
	struct MHD_Daemon *daemon; /* NULL: not started */
	int fd;                    /* listens; the library's once started */
	struct addr bound;
	struct http_pages pages;
	struct place places[PLACES + PLACES_MORE];
	uint64_t count; /* connections since the start */
};

/* --- answers ---------------------------------------------------------- */

void http_say(struct http_answer *a, enum http_status status, const char *text)
{
	a->status = status;
	a->type = "text/plain; charset=utf-8";
	buf_fmt(&a->body, "%s\n", text);
}

static void answer_health(const struct http_pages *p, struct http_answer *a)
{
	const char *trouble = p->trouble != NULL ? p->trouble(p->ctx) : NULL;

	if (trouble == NULL)
		http_say(a, HTTP_OK, "ok");
	else
		http_say(a, HTTP_UNAVAILABLE, trouble);
}

static void answer_figures(const struct http_pages *p, bool metrics,
			   struct http_answer *a)
{
	a->type = metrics ? "text/plain; version=0.0.4; charset=utf-8"
			  : "application/json";
	figures_print(p->figures, p->ctx, metrics, &a->body);
	buf_str(&a->body, metrics ? "" : "\n");
}

static void answer(const struct http_pages *p, const struct http_request *q,
		   struct http_answer *a)
{
	bool health = strcmp(q->path, "/healthz") == 0;
	bool metrics = strcmp(q->path, "/metrics") == 0;
	bool ours = health || metrics || strcmp(q->path, "/status") == 0;

	if (!ours && p->more.answer != NULL &&
	    p->more.answer(p->more.ctx, q, a))
		return;
	if (!ours)
		http_say(a, HTTP_NOT_FOUND,
			 "there are /metrics, /healthz and /status");
	else if (q->method != HTTP_GET)
		http_say(a, HTTP_METHOD_NOT_ALLOWED, "only GET");
	else if (health)
		answer_health(p, a);
	else
		answer_figures(p, metrics, a);
}

/* A browser runs and shows only what comes from here, and shows it nowhere
 * else: texts of other peers are in some answers. */
static bool add_headers(struct MHD_Response *r, const struct http_answer *a)
{
	const char *const headers[][2] = {
		{ "Content-Type", a->type },
		/* Nobody who comes every 15 s is worth a place. */
		{ "Connection", "close" },
		{ "Cache-Control", "no-store" },
		{ "X-Content-Type-Options", "nosniff" },
		{ "Content-Security-Policy",
		  "default-src 'none'; script-src 'self'; style-src 'self'; "
		  "connect-src 'self'; img-src 'self'; base-uri 'none'; "
		  "form-action 'none'; frame-ancestors 'none'" },
		{ "Allow", a->allow },
	};
	size_t n = sizeof headers / sizeof headers[0];

	if (a->status != HTTP_METHOD_NOT_ALLOWED)
		n--;
	for (size_t i = 0; i < n; i++)
		if (mhd.add_response_header(r, headers[i][0], headers[i][1]) !=
		    MHD_YES)
			return false;
	return true;
}

static enum MHD_Result send_answer(struct MHD_Connection *c,
				   struct http_answer *a)
{
	struct MHD_Response *r = NULL;
	enum MHD_Result result = MHD_NO;

	if (!a->body.failed)
		r = mhd.create_response_from_buffer(a->body.len, a->body.data,
						    MHD_RESPMEM_MUST_FREE);
	if (r == NULL) {
		buf_free(&a->body);
		return MHD_NO;
	}
	if (add_headers(r, a))
		result = mhd.queue_response(c, a->status, r);
	mhd.destroy_response(r);
	return result;
}

/* --- requests --------------------------------------------------------- */

/* What came of a body. */
struct body {
	size_t bytes;
	char data[HTTP_BODY_MAX];
};

static void take_piece(struct body *b, const char *piece, size_t n)
{
	if (b->bytes < HTTP_BODY_MAX)
		memcpy(b->data + b->bytes, piece,
		       n < HTTP_BODY_MAX - b->bytes ? n
						    : HTTP_BODY_MAX - b->bytes);
	b->bytes += n;
}

const char *http_argument(const struct http_request *q, const char *name)
{
	/* The library only reads it. */
	return mhd.lookup_connection_value(
		(struct MHD_Connection *)q->connection, MHD_GET_ARGUMENT_KIND,
		name);
}

static enum http_method method_of(const char *name)
{
	if (strcmp(name, "GET") == 0 || strcmp(name, "HEAD") == 0)
		return HTTP_GET;
	return strcmp(name, "POST") == 0 ? HTTP_POST : HTTP_OTHER;
}

static const char *header(struct MHD_Connection *c, const char *name)
{
	return mhd.lookup_connection_value(c, MHD_HEADER_KIND, name);
}

/* Called when the head of a request is there, for each piece of its body, and
 * at the end, when it is answered: who is cut off while he sends may never see
 * the answer. */
static enum MHD_Result on_request(void *ctx, struct MHD_Connection *c,
				  const char *path, const char *method,
				  const char *version, const char *piece,
				  size_t *piece_size, void **state)
{
	struct http_answer a = { .status = HTTP_OK, .allow = "GET, HEAD" };
	struct http_request q = { .method = method_of(method), .path = path };
	struct http *h = ctx;
	struct body *b = *state;

	(void)version;
	if (b == NULL) {
		*state = calloc(1, sizeof *b);
		return *state != NULL ? MHD_YES : MHD_NO;
	}
	if (*piece_size > 0) {
		take_piece(b, piece, *piece_size);
		*piece_size = 0;
		return MHD_YES;
	}
	q.host = header(c, "Host");
	q.content_type = header(c, "Content-Type");
	q.body = b->data;
	q.body_bytes = b->bytes;
	q.connection = c;
	answer(&h->pages, &q, &a);
	return send_answer(c, &a);
}

static void on_end(void *ctx, struct MHD_Connection *c, void **state,
		   enum MHD_RequestTerminationCode how)
{
	(void)ctx;
	(void)c;
	(void)how;
	free(*state);
	*state = NULL;
}

/* --- places ----------------------------------------------------------- */

/* The oldest one ends as if its client had; the library sees to the rest. */
static void make_way(struct http *h)
{
	struct place *oldest = NULL;
	size_t taken = 0;

	for (size_t i = 0; i < PLACES + PLACES_MORE; i++) {
		struct place *p = &h->places[i];

		if (p->fd < 0)
			continue;
		taken++;
		if (oldest == NULL || p->since < oldest->since)
			oldest = p;
	}
	if (taken > PLACES) {
		sock_shutdown(oldest->fd);
		oldest->since = UINT64_MAX; /* not told twice */
	}
}

static void on_connection(void *ctx, struct MHD_Connection *c, void **own,
			  enum MHD_ConnectionNotificationCode what)
{
	const union MHD_ConnectionInfo *info =
		mhd.get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD);
	struct http *h = ctx;
	struct place *p = h->places;

	if (what == MHD_CONNECTION_NOTIFY_CLOSED) {
		if (*own != NULL)
			((struct place *)*own)->fd = -1;
		return;
	}
	while (p < h->places + PLACES + PLACES_MORE && p->fd >= 0)
		p++;
	if (info == NULL || p == h->places + PLACES + PLACES_MORE)
		return;
	p->fd = info->connect_fd;
	p->since = h->count++;
	*own = p;
	make_way(h);
}

/* --- life ------------------------------------------------------------- */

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
			"not loopback, and whoever reaches it could read "
			"the status; set [http] public = yes to allow it");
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
	for (size_t i = 0; i < PLACES + PLACES_MORE; i++)
		h->places[i].fd = -1;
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

/* epoll: descriptors of a busy daemon are beyond what select can name. */
enum err http_start(struct http *h, const struct http_pages *p, struct log *log)
{
	if (h == NULL)
		return ERR_OK;
	h->pages = *p;
	h->daemon = mhd.start_daemon(
		MHD_USE_EPOLL_INTERNAL_THREAD, 0, NULL, NULL, on_request, h,
		MHD_OPTION_LISTEN_SOCKET, h->fd, MHD_OPTION_NOTIFY_CONNECTION,
		on_connection, h, MHD_OPTION_NOTIFY_COMPLETED, on_end, NULL,
		MHD_OPTION_CONNECTION_LIMIT, (unsigned)(PLACES + PLACES_MORE),
		MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)SILENCE_S,
		MHD_OPTION_CONNECTION_MEMORY_LIMIT, MEMORY_BYTES,
		MHD_OPTION_THREAD_STACK_SIZE, (size_t)THREAD_STACK_BYTES,
		MHD_OPTION_END);
	h->fd = -1; /* closed by the library, also when it fails */
	if (h->daemon == NULL)
		return ERR_SYSTEM;
	log_event(log, LOG_INFO, KIND_START, WAY_NONE, "http", &h->bound, "%s",
		  "/metrics /healthz /status");
	return ERR_OK;
}

void http_close(struct http *h)
{
	if (h == NULL)
		return;
	if (h->daemon != NULL)
		mhd.stop_daemon(h->daemon);
	sock_close(h->fd);
	free(h);
}
