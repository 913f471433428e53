/* GET /v1/members */
#include "gateway/http/routes.h"

#include <stdlib.h>
#include <sys/eventfd.h>

struct request {
	struct http_task task; /* must be first */
	struct api *api;
};

static bool is_stopping(void *ctx)
{
	struct api *api = ctx;

	return api->stopping;
}

static void take_snapshot(struct job *job, struct waker *w, bool stopped)
{
	struct api_snapshot *c = (void *)job;
	struct api *api = c->api;
	struct snapshot_options o = { .config = api->me->config,
				      .keys = api->me->to_seeds.keys,
				      .log = api->me->log,
				      .cancelled = is_stopping,
				      .ctx = api };

	(void)w;
	snapshot_free(&c->list);
	c->error = stopped ? ERR_STOPPED : snapshot_take(&c->list, &o);
	c->running = false;
	(void)!eventfd_write(api->http.wake_fd, 1);
}

static void start_snapshot(struct api *api)
{
	struct api_snapshot *c = &api->snapshot;
	enum err e;

	c->job.run = take_snapshot;
	c->api = api;
	c->running = true;
	e = pool_submit(api->pool, &c->job);
	if (e != ERR_OK) {
		c->error = e;
		c->running = false;
	}
}

static void add_list(struct buf *b, const struct snapshot *list)
{
	buf_str(b, "{\"members\":[");
	for (size_t i = 0; i < list->count; i++) {
		buf_str(b, i > 0 ? ",{" : "{");
		snapshot_record_json(b, &list->members[i]);
		if (!b->failed)
			b->len--; /* its newline */
	}
	buf_fmt(b, "],\"incomplete\":%s}\n",
		list->incomplete ? "true" : "false");
}

static void refuse(struct http_answer *a, const char *reason)
{
	http_error(a, HTTP_UNAVAILABLE, "unavailable", reason);
}

static bool poll_request(struct http_task *task, struct http_answer *a,
			 bool last)
{
	struct request *r = (void *)task;
	struct api_snapshot *c = &r->api->snapshot;

	if (last)
		refuse(a, "the daemon is stopping");
	else if (c->running)
		return false;
	else if (c->error == ERR_NOT_FOUND)
		refuse(a, "no seed answers");
	else if (c->error != ERR_OK)
		refuse(a, err_text(c->error));
	else
		add_list(&a->body, &c->list);
	c->waiting--;
	return true;
}

static void release(struct http_task *task)
{
	struct request *r = (void *)task;

	r->api->requests--;
	free(r);
}

static void start(struct api *api, struct http_answer *a)
{
	struct request *r = malloc(sizeof *r);

	if (r == NULL) {
		refuse(a, err_text(ERR_NOMEM));
		return;
	}
	*r = (struct request){ { poll_request, release }, api };
	api->requests++;
	a->task = &r->task;
	if (api->snapshot.waiting++ == 0)
		start_snapshot(api);
}

static const char *read_parameter(void *ctx, const char *name,
				  const char *value)
{
	(void)ctx;
	(void)name;
	(void)value;
	return "this route has no parameters";
}

void api_members(struct api *api, const struct http_request *q,
		 struct http_answer *a)
{
	const char *fault = http_each_argument(q, read_parameter, NULL);

	if (fault != NULL)
		http_error(a, HTTP_BAD_REQUEST, "bad_request", fault);
	else if (api->requests >= API_REQUESTS_MAX)
		refuse(a, "too many requests are waiting");
	else
		start(api, a);
}
