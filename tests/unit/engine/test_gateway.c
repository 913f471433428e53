/* The visibility of a message that a local client publishes through a real
 * hub. */
#include "engine/gateway/local_impl.h"

#include "node_fixture.h"

#include <poll.h>
#include <sys/socket.h>

struct seen {
	unsigned by_reader, by_hooks, skipped;
	uint64_t message_age_ms, last_age_ms; /* as the reader is told */
};

static int64_t ttl_ms; /* with one, the message waits before it is read */

static void ignore(void *ctx)
{
	(void)ctx;
}

/* The client is also the reader: the stream includes its own messages. */
static void publish_and_read(struct member *me, struct seen *seen)
{
	struct host h = { .me = me,
			  .is_daemon = true,
			  .may_publish = true,
			  .acks.shown = 1 };
	struct guest g = { .accepted = true, .reads = true, .data_max = 1 };
	struct message m = { .type = MSG_MESSAGE,
			     .message = { .origin = number_id(1),
					  .seq = 1,
					  .ttl_ms = ttl_ms,
					  .data = (const uint8_t *)"x",
					  .data_bytes = 1 } };
	struct framed client;
	const char *why;
	struct frame f;
	int pair[2];

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	framed_open(&g.conn, pair[0]);
	framed_open(&client, pair[1]);
	framed_send_message(&client, &m);
	assert_true(framed_read_available(&g.conn));
	assert_true(guest_handle_frames(&h, &g));
	if (ttl_ms != 0)
		poll(NULL, 0, 20);
	guest_send_pending(&h, &g);
	framed_close(&g.conn);
	while (framed_read_available(&client))
		while (framed_next(&client, &f, &why) == ERR_OK) {
			seen->by_reader += f.m.type == MSG_MESSAGE;
			seen->skipped +=
				f.m.type == MSG_HAVE && f.m.have.ranges.n > 0;
			if (f.m.type == MSG_HAVE)
				seen->last_age_ms = f.m.have.age_ms;
			if (f.m.type == MSG_MESSAGE)
				seen->message_age_ms = seen->last_age_ms;
			message_clear(&f.m);
		}
	framed_close(&client);
	buf_free(&g.skipped);
}

static struct seen publish_through_daemon(bool require_signed)
{
	static struct config config;
	struct node_options o = { .config = &config, .self = number_id(SELF) };
	struct member me = { .config = &config };
	struct seen seen = { 0 };
	struct sub *hooks;

	config_init(&config);
	config.security.require_signed = require_signed;
	mutex_init(&me.publish_mu);
	history_init(&me.history);
	hooks = sub_new(&(struct sub_options){ .config = &config,
					       .filter = "",
					       .max_bytes = 65536,
					       .ready = ignore });
	assert_int_equal(hub_new(&me.hub, &me, &o), ERR_OK);
	hub_subscribe(me.hub, hooks, true);
	publish_and_read(&me, &seen);
	assert_int_equal(hub_stats(me.hub).published, 1);
	for (struct sub_event e; sub_read(hooks, &e, 1, 4096) > 0;) {
		seen.by_hooks += e.kind == SUB_MESSAGES;
		batch_release(e.batch);
	}
	hub_free(me.hub);
	sub_free(hooks);
	history_free(&me.history);
	mutex_destroy(&me.publish_mu);
	return seen;
}

TEST(unsigned_local_message_reaches_readers_and_hooks_by_default)
{
	struct seen seen = publish_through_daemon(false);

	assert_int_equal(seen.by_reader, 1);
	assert_int_equal(seen.by_hooks, 1);
	assert_int_equal(seen.skipped, 0);
}

TEST(require_signed_hides_an_unsigned_local_message_without_a_hole)
{
	struct seen seen = publish_through_daemon(true);

	assert_int_equal(seen.by_reader, 0);
	assert_int_equal(seen.by_hooks, 0);
	assert_int_equal(seen.skipped, 1);
}

TEST(age_is_told_for_its_message_alone)
{
	struct seen seen;

	ttl_ms = 60000;
	seen = publish_through_daemon(false);
	ttl_ms = 0;
	assert_compare(seen.message_age_ms, >=, 19);
	assert_int_equal(seen.last_age_ms, 0);
}
