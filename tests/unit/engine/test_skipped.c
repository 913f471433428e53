/* When the daemon reports messages of other topics to a client. */
#include "engine/gateway/local_impl.h"

#include "frames.h"
#include "sockets.h"

struct fixture {
	struct config config;
	struct member me;
	struct host host;
	struct guest guest;
	struct framed client;
};

static const struct identity first_run = {
	.incarnation = 1, .addr = { { 192, 0, 2, 1 }, 1, .family = ADDR_V4 }
};
static const struct identity next_run = {
	.incarnation = 2, .addr = { { 192, 0, 2, 1 }, 1, .family = ADDR_V4 }
};
static const struct identity elsewhere = {
	.incarnation = 1, .addr = { { 192, 0, 2, 2 }, 1, .family = ADDR_V4 }
};
static int64_t now_ms;
static struct buf arrived; /* batches, one for each read of the store */

/* tests/rules.mk wraps the real functions with these. */
int64_t __wrap_clock_ms(void);
bool __wrap_hub_read(struct hub *h, struct cursor *c);
enum fate __wrap_hub_fate(struct hub *h, struct range *r);

int64_t __wrap_clock_ms(void)
{
	return now_ms;
}

bool __wrap_hub_read(struct hub *h, struct cursor *c)
{
	struct batch *b = *(struct batch **)(void *)arrived.data;
	struct slice all = batch_all(b);
	struct sub_event e = sub_event_of(&all);

	(void)h;
	c->put(c->ctx, &e);
	c->place++;
	batch_release(b);
	buf_drop(&arrived, sizeof(struct batch *));
	return arrived.len > 0;
}

enum fate __wrap_hub_fate(struct hub *h, struct range *r)
{
	(void)h;
	(void)r;
	return FATE_LOST;
}

static void begin(struct fixture *f)
{
	int pair[2];

	config_init(&f->config);
	f->me.config = &f->config;
	f->host = (struct host){ .me = &f->me };
	f->guest = (struct guest){ .accepted = true,
				   .reads = true,
				   .cursor = { .begun = true, .current = true },
				   .topics = "mine" };
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	framed_open(&f->guest.conn, pair[0]);
	framed_open(&f->client, pair[1]);
	now_ms = 1000;
}

static void end(struct fixture *f)
{
	buf_free(&arrived);
	buf_free(&f->guest.skipped);
	framed_close(&f->guest.conn);
	framed_close(&f->client);
}

FIXTURE(begin, end);

static void store(struct fixture *f, const struct identity *run, uint64_t seq,
		  const char *topic)
{
	struct msg_message m = { .origin = *run,
				 .seq = seq,
				 .topic = { topic, strlen(topic) } };
	struct batch *b = batch_from(m, 1);

	buf_add(&arrived, &b, sizeof(struct batch *));
	f->host.now.end++;
}

static void arrive(struct fixture *f, const struct identity *run, uint64_t seq,
		   const char *topic)
{
	store(f, run, seq, topic);
	guest_send_pending(&f->host, &f->guest);
}

static char letter_of(enum message_type type)
{
	if (type == MSG_MESSAGE)
		return 'M';
	if (type == MSG_HAVE)
		return 'H';
	return type == MSG_NOT_FOUND ? 'N' : '?';
}

/* Returns a letter for each new frame. */
static const char *sent(struct fixture *f)
{
	static char letters[8];
	const char *why;
	struct frame frame;
	size_t n = 0;

	assert_true(framed_read_available(&f->client));
	while (framed_next(&f->client, &frame, &why) == ERR_OK) {
		assert_compare(n + 1, <, sizeof letters);
		letters[n++] = letter_of(frame.m.type);
		free(frame.m.memory);
	}
	letters[n] = '\0';
	return letters;
}

FIXTURE_TEST(messages_of_other_origins_leave_the_report_to_its_time)
{
	arrive(f, &first_run, 1, "other");
	now_ms += 99;
	arrive(f, &elsewhere, 1, "mine");
	assert_string_equal(sent(f), "M");
	now_ms++;
	guest_send_pending(&f->host, &f->guest);
	assert_string_equal(sent(f), "H");
}

FIXTURE_TEST(a_message_of_the_same_run_brings_the_report_at_once)
{
	arrive(f, &first_run, 1, "other");
	arrive(f, &first_run, 2, "mine");
	assert_string_equal(sent(f), "MH");
	arrive(f, &first_run, 3, "other");
	assert_string_equal(sent(f), "");
}

FIXTURE_TEST(a_later_message_of_another_origin_does_not_delay_the_report)
{
	store(f, &first_run, 1, "other");
	store(f, &first_run, 2, "mine");
	arrive(f, &elsewhere, 1, "mine");
	assert_string_equal(sent(f), "MMH");
}

/* An ordered client would hold that message back. */
FIXTURE_TEST(a_message_of_the_next_run_brings_the_report_at_once)
{
	arrive(f, &first_run, 1, "other");
	arrive(f, &next_run, 1, "mine");
	assert_string_equal(sent(f), "MH");
}

FIXTURE_TEST(a_pending_report_precedes_a_loss_and_does_not_delay_it)
{
	struct range hole = { elsewhere, 1, 1 };

	arrive(f, &first_run, 1, "other");
	framed_send_message(
		&f->client,
		&(struct message){ .type = MSG_GET_DATA,
				   .get_data.ranges = { &hole, 1 } });
	assert_true(framed_read_available(&f->guest.conn));
	(void)guest_handle_frames(&f->host, &f->guest);
	assert_string_equal(sent(f), "HN");
}

FIXTURE_TEST(a_repair_behind_a_sent_message_brings_the_report_at_once)
{
	store(f, &first_run, 2, "mine");
	arrive(f, &first_run, 1, "other");
	assert_string_equal(sent(f), "MH");
}
