/* Which messages reach a real hub as urgent. core/gossip/test_trail.c shows
 * what that means on a slow link. tests/rules.mk wraps acks_blocked_reason, so
 * that HTTP publishes without a neighbor. */
#include "engine/member/publisher.h"

#include "sockets.h"

#include "engine/gateway/acks.h"
#include "engine/gateway/http/posts.h"
#include "engine/gateway/rpc_publish.h"
#include "engine/member/hub/hub.h"

static const struct line line = { .text = "x", .bytes = 1 };
static struct config config;
static struct member me = { .config = &config };
static struct sub *reader;

__typeof__(acks_blocked_reason) __wrap_acks_blocked_reason;
const char *__wrap_acks_blocked_reason(const struct acks *a,
				       const struct member *m,
				       const struct outlook *node,
				       int64_t started_ms)
{
	(void)a;
	(void)m;
	(void)node;
	(void)started_ms;
	return NULL;
}

static void ignore(void *ctx)
{
	(void)ctx;
}

static int open_member(void **state)
{
	struct node_options o = { .config = &config,
				  .self = { .addr = local_addr(ADDR_V4),
					    .incarnation = 1 } };

	(void)state;
	o.self.addr.port = 1;
	config_init(&config);
	mutex_init(&me.publish_mu);
	history_init(&me.history);
	reader = sub_new(&(struct sub_options){ .config = &config,
						.filter = "",
						.max_bytes = 65536,
						.ready = ignore });
	assert_ok(hub_new(&me.hub, &me, &o));
	hub_subscribe(me.hub, reader, true);
	return 0;
}

static int close_member(void **state)
{
	(void)state;
	hub_free(me.hub);
	sub_free(reader);
	history_free(&me.history);
	mutex_destroy(&me.publish_mu);
	return 0;
}

TEST_GROUP(open_member, close_member);

static bool next_is_urgent(void)
{
	struct sub_event e;
	bool urgent;

	EVENTUALLY(!sub_is_empty(reader));
	assert_int_equal(sub_read(reader, &e, 1, 0), 1);
	urgent = e.batch->awaited;
	batch_release(e.batch);
	return urgent;
}

TEST(a_message_of_send_is_not_urgent)
{
	struct proxy client = { .is_news = true };
	struct range sent;

	assert_ok(publisher_send_for(&me, &client, &line, 1, &sent));
	assert_false(next_is_urgent());
}

TEST(a_message_of_publish_is_urgent)
{
	struct rpc_request request = { .topic = "" };
	struct rpc_call call = { .client.me = &me, .request = &request };
	struct range sent;
	struct hash id;

	assert_ok(rpc_send(&call, (struct proxy){ 0 }, &sent, &id));
	assert_true(next_is_urgent());
}

TEST(a_message_over_http_is_urgent)
{
	struct pool *pool = NULL;
	struct publish_queue *posts;

	assert_ok(pool_start(&pool, "test", 1, 1));
	posts = publish_queue_new(&me, pool, -1);
	assert_non_null(publish_queue_add(posts, &line));
	assert_true(publish_queue_step(posts, false));
	assert_true(next_is_urgent());
	pool_join(pool);
	publish_queue_free(posts);
}
