/* The map's pages. They answer only a browser that asks for this host by a name
 * that is known to be its own: else a page from elsewhere could have a name of
 * its own lead here, and read along (DNS rebinding). */
#include "map/map_impl.h"
#include "map/print.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define WAIT_ANSWER "{\"wait_ms\":100}\n"

/* --- Host ------------------------------------------------------------- */

/* Without the port. */
static size_t host_bytes(const char *host)
{
	const char *end = host[0] == '[' ? strchr(host, ']') : NULL;

	return end != NULL ? (size_t)(end - host) + 1 : strcspn(host, ":");
}

static bool is_listed(const char *list, const char *host, size_t n)
{
	for (list += strspn(list, " \t"); *list != '\0';) {
		size_t k = strcspn(list, " \t");

		if (k == n && strncasecmp(list, host, n) == 0)
			return true;
		list += k;
		list += strspn(list, " \t");
	}
	return false;
}

/* Nobody can make a name without a dot, or a number, lead elsewhere. */
static bool is_own_host(const char *host, const char *list)
{
	size_t n = host != NULL ? host_bytes(host) : 0;

	if (n == 0)
		return false;
	return host[0] == '[' || memchr(host, '.', n) == NULL ||
	       strspn(host, "0123456789.") >= n || is_listed(list, host, n);
}

/* --- answers ---------------------------------------------------------- */

static void answer_map(struct map *m, const struct http_request *q,
		       struct http_answer *a)
{
	(void)q;
	a->type = "application/json";
	if (map_put_json(m, &a->body))
		return;
	a->status = HTTP_ACCEPTED;
	buf_str(&a->body, WAIT_ANSWER);
}

static bool read_number(const char *text, uint64_t *out)
{
	return text != NULL && decimal_read(text, strlen(text), SEQ_MAX, out) &&
	       *out > 0;
}

static void answer_trace(struct map *m, const struct http_request *q,
			 struct http_answer *a)
{
	const char *origin = http_argument(q, "origin");
	struct msg_look what = { .names_message = true };

	if (origin == NULL ||
	    !addr_parse(origin, strlen(origin), &what.origin.addr) ||
	    !read_number(http_argument(q, "incarnation"),
			 &what.origin.incarnation) ||
	    !read_number(http_argument(q, "seq"), &what.seq)) {
		http_say(a, HTTP_BAD_REQUEST,
			 "usage: /trace?origin=HOST:PORT&incarnation=N&seq=N");
		return;
	}
	a->type = "application/json";
	switch (map_put_trace(m, &what, &a->body)) {
	case ERR_OK:
		break;
	case ERR_NOT_FOUND:
		a->status = HTTP_NOT_FOUND;
		buf_str(&a->body, "{\"error\":\"no peer holds that message any "
				  "more\"}\n");
		break;
	default:
		a->status = HTTP_ACCEPTED;
		buf_str(&a->body, WAIT_ANSWER);
	}
}

/* A form of a page from elsewhere cannot have that type. */
static bool may_say(const struct map *m, const struct http_request *q,
		    struct http_answer *a)
{
	static const char type[] = "application/octet-stream";

	if (map_config(m)->http.page != PAGE_TALK)
		http_say(a, HTTP_FORBIDDEN,
			 "the page is read-only; set [http] page = talk");
	else if (m->host.say == NULL)
		http_say(a, HTTP_UNAVAILABLE,
			 "a seed carries no messages; use a peer's page");
	else if (q->content_type == NULL ||
		 strcasecmp(q->content_type, type) != 0)
		http_say(a, HTTP_UNSUPPORTED_TYPE,
			 "Content-Type must be application/octet-stream");
	else if (q->body_bytes == 0)
		http_say(a, HTTP_BAD_REQUEST, "the message is empty");
	else if (q->body_bytes > HTTP_BODY_MAX)
		http_say(a, HTTP_TOO_LARGE,
			 "the message has more than 4,096 bytes");
	else
		return true;
	return false;
}

static void answer_say(struct map *m, const struct http_request *q,
		       struct http_answer *a)
{
	struct range said;
	enum err e;

	if (!may_say(m, q, a))
		return;
	e = m->host.say(m->host.ctx, q->body, q->body_bytes, &said);
	if (e == ERR_TOO_LONG) {
		http_say(a, HTTP_TOO_LARGE,
			 "the message is longer than [gossip] max_data");
		return;
	}
	if (e != ERR_OK) {
		http_say(a, HTTP_UNAVAILABLE, err_text(e));
		return;
	}
	a->type = "application/json";
	buf_fmt(&a->body,
		"{\"origin\":\"%s\",\"incarnation\":%llu,\"seq\":%llu}\n",
		addr_text(&said.run.addr).s,
		(unsigned long long)said.run.incarnation,
		(unsigned long long)said.first);
}

/* --- the files of src/map/page, which are built into the program --------- */

/* The Makefile makes it: for each file the name, the size in digits, both with
 * a NUL behind them, and the bytes; then an empty name. */
extern const char map_page_files[];

static const char *type_of(const char *name)
{
	static const char *const types[][2] = {
		{ ".html", "text/html; charset=utf-8" },
		{ ".css", "text/css; charset=utf-8" },
		{ ".js", "text/javascript; charset=utf-8" },
		{ ".svg", "image/svg+xml" },
	};
	const char *end = strrchr(name, '.');

	for (size_t i = 0; end != NULL && i < sizeof types / sizeof types[0];
	     i++)
		if (strcmp(end, types[i][0]) == 0)
			return types[i][1];
	return "application/octet-stream";
}

const struct page_file *page_find(const char *path, struct page_file *out)
{
	const char *name = strcmp(path, "/") == 0 ? "index.html" : path + 1;
	const char *at = map_page_files;

	if (path[0] != '/')
		return NULL;
	while (*at != '\0') {
		const char *size = at + strlen(at) + 1;

		out->name = at;
		out->bytes = strtoul(size, NULL, 10);
		out->data = size + strlen(size) + 1;
		if (strcmp(at, name) == 0) {
			out->type = type_of(name);
			return out;
		}
		at = out->data + out->bytes;
	}
	return NULL;
}

/* --- routes ----------------------------------------------------------- */

static const struct route {
	const char *path;
	enum http_method method;
	void (*answer)(struct map *m, const struct http_request *q,
		       struct http_answer *a);
} routes[] = {
	{ "/map", HTTP_GET, answer_map },
	{ "/trace", HTTP_GET, answer_trace },
	{ "/say", HTTP_POST, answer_say },
};

static const struct route *find_route(const char *path)
{
	for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++)
		if (strcmp(path, routes[i].path) == 0)
			return &routes[i];
	return NULL;
}

bool map_answer(void *map, const struct http_request *q, struct http_answer *a)
{
	struct map *m = map;
	const struct config *c = map_config(m);
	const struct route *r = find_route(q->path);
	struct page_file room;
	const struct page_file *file =
		r == NULL ? page_find(q->path, &room) : NULL;

	if (c->http.page == PAGE_NO || (r == NULL && file == NULL))
		return false;
	if (!is_own_host(q->host, c->http.hosts)) {
		http_say(a, HTTP_MISDIRECTED,
			 "unknown name in the Host header; add it to "
			 "[http] hosts");
	} else if (q->method != (r != NULL ? r->method : HTTP_GET)) {
		a->allow =
			r != NULL && r->method == HTTP_POST ? "POST" : a->allow;
		http_say(a, HTTP_METHOD_NOT_ALLOWED, "method not allowed");
	} else if (r != NULL) {
		r->answer(m, q, a);
	} else {
		a->type = file->type;
		buf_add(&a->body, file->data, file->bytes);
	}
	return true;
}
