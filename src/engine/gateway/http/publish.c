/* POST /v1/messages: publishes the request's body as one message. */
#include "engine/gateway/http/routes.h"

#include "base/topic.h"
#include "engine/gateway/acks.h"
#include "io/os/clock.h"

#include <stdlib.h>
#include <string.h>

struct request {
	struct http_task task; /* first, so that a task casts to its request */
	struct api *api;
	struct publish_item
		*post; /* the message; NULL once the request is answered */
	int64_t deadline_ms;
};

static void add_receipt(struct buf *b, const struct publish_item *p)
{
	buf_fmt(b,
		"{\"id\":\"%s\",\"origin\":\"%s\",\"incarnation\":%llu,"
		"\"seq\":%llu,\"queued\":%s%s%s}\n",
		hash_text(p->id).s, addr_text(&p->origin.addr).s,
		(unsigned long long)p->origin.incarnation,
		(unsigned long long)p->seq, p->queued ? "true" : "false",
		p->unsaved ? ",\"unsaved\":true" : "",
		p->clock_off ? ",\"clock_off\":true" : "");
}

static void answer_not_published(struct http_answer *a, const char *reason)
{
	http_error(a, HTTP_UNAVAILABLE, "not_published", reason);
}

static bool poll_request(struct http_task *task, struct http_answer *a,
			 bool last)
{
	struct request *r = (void *)task;
	struct publish_item *p = r->post;
	bool expired = last || clock_ms() >= r->deadline_ms;

	if (p->state == POST_ACKNOWLEDGED)
		add_receipt(&a->body, p);
	else if (p->state == POST_FAILED ||
		 (expired && p->state == POST_WAITING))
		answer_not_published(a, p->obstacle);
	else if (expired)
		http_error(a, HTTP_UNAVAILABLE, "unconfirmed",
			   ACKS_UNCONFIRMED);
	else
		return false;
	publish_queue_release(p);
	r->post = nullptr;
	return true;
}

static void release_request(struct http_task *task)
{
	struct request *r = (void *)task;

	if (r->post != nullptr)
		publish_queue_release(r->post);
	r->api->requests--;
	free(r);
}

static void start_publish_request(struct api *api, const struct line *line,
				  struct http_answer *a)
{
	struct request *r = malloc(sizeof *r);
	struct publish_item *post =
		r != nullptr ? publish_queue_add(api->posts, line) : nullptr;

	if (post == nullptr) {
		free(r);
		answer_not_published(a, err_text(ERR_NOMEM));
		return;
	}
	*r = (struct request){ { poll_request, release_request },
			       api,
			       post,
			       clock_ms() + POST_WAIT_MS };
	api->requests++;
	a->task = &r->task;
}

static const char *read_parameter(void *ctx, const char *name,
				  const char *value)
{
	struct line *line = ctx;
	struct plain_text *topic = &line->topic;

	if (strcmp(name, "ttl") == 0) {
		line->ttl_ms = config_parse_ttl(value);
		return line->ttl_ms != 0 ? nullptr
					 : "ttl must be " CONFIG_TTL_RULE;
	}
	if (strcmp(name, "topic") != 0)
		return "the parameters are topic and ttl, and sender with "
		       "number";
	if (topic->at != nullptr)
		return "a message has only one topic";
	*topic = (struct plain_text){ value, strlen(value) };
	return topic_fault(topic->at, topic->n);
}

static void answer_too_large(const struct http_request *q,
			     struct http_answer *a)
{
	SCOPED_BUF text = {};

	buf_fmt(&text, "the body has %zu bytes; [gossip] max_data is %zu",
		q->body_bytes, q->body_limit);
	http_error(a, HTTP_TOO_LARGE, "too_large", buf_said(&text));
}

void api_publish(struct api *api, const struct http_request *q,
		 struct http_answer *a)
{
	struct line line = { .text = q->body, .bytes = q->body_bytes };
	const char *fault = http_each_argument(q, read_parameter, &line);

	if (fault != nullptr)
		http_error(a, HTTP_BAD_REQUEST, "bad_request", fault);
	else if (publisher_check(api->me) != ERR_OK)
		http_error(a, HTTP_FORBIDDEN, "refused",
			   err_text(ERR_READ_ONLY));
	else if (q->body_bytes > q->body_limit)
		answer_too_large(q, a);
	else if (api->requests >= API_REQUESTS_MAX)
		answer_not_published(a, "too many requests are waiting");
	else
		start_publish_request(api, &line, a);
}
