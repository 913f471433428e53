#include "library/events.h"

#include "frames.h"
#include "scarce.h"

#include "io/os/clock.h"

#include <poll.h>

#define ROOM 4000 /* for about ten short messages */

static const struct identity run = {
	.addr = { .family = ADDR_V4, .ip = { 192, 0, 2, 7 }, .port = 4000 },
	.incarnation = 5
};
static struct events *q;

static int begin(void **state)
{
	static const struct config config = { .gossip.output_max = ROOM,
					      .gossip.runs_max = 8 };

	(void)state;
	q = events_new(&(struct profile){ .config = &config, .topics = "" });
	return q == NULL;
}

static int end(void **state)
{
	(void)state;
	events_free(q);
	return 0;
}

static void tell(struct sub_event e)
{
	sub_put(events_subscription(q), &e);
	sub_notify(events_subscription(q));
	batch_release(e.batch);
}

static struct sub_event messages(uint64_t first, uint64_t last)
{
	struct slice v = batch_all(batch_of(&run, first, last, "text"));

	return sub_event_of(&v);
}

static bool is_readable(void)
{
	return poll(&(struct pollfd){ events_fd(q), POLLIN, 0 }, 1, 0) == 1;
}

static void expect(int kind, uint64_t seq, uint64_t last)
{
	const struct seedpeer_event *e;

	assert_true(is_readable());
	assert_int_equal(events_take(q, &e), ERR_OK);
	assert_int_equal(e->kind, kind);
	assert_int_equal(e->seq, seq);
	assert_int_equal(e->last, last);
	assert_string_equal(e->origin, seq > 0 ? "192.0.2.7:4000" : "");
	assert_string_equal(e->data, kind == SEEDPEER_MESSAGE ? "text" : "");
	free((void *)e);
}

TEST_WITH(full_queue_yields_every_message_and_gap_in_order, begin, end)
{
	assert_false(is_readable());
	tell(messages(1, 20));
	assert_int_equal(sub_level(events_subscription(q)), SUB_FULL);
	tell(messages(21, 30));
	tell((struct sub_event){ .kind = SUB_GAP, .range = { run, 31, 40 } });
	for (uint64_t seq = 1; seq <= 30; seq++)
		expect(SEEDPEER_MESSAGE, seq, seq);
	expect(SEEDPEER_LOST, 31, 40);
	assert_false(is_readable());
}

TEST_WITH(losses_that_cannot_be_named_are_still_reported, begin, end)
{
	tell((struct sub_event){ .kind = SUB_CURRENT });
	tell((struct sub_event){ .kind = SUB_BEHIND });
	tell((struct sub_event){ .kind = SUB_CURRENT,
				 .period.to_ms = clock_ms() });
	expect(SEEDPEER_LOST, 0, 0);
	assert_false(is_readable());
}

TEST_WITH(a_lack_of_memory_loses_nothing_in_silence, begin, end)
{
	struct sub_event other = messages(2, 2);
	const struct seedpeer_event *e;

	other.range.run.incarnation++; /* a new run needs memory */
	tell(messages(1, 1));
	scarce_after(0, true);
	assert_int_equal(events_take(q, &e), ERR_NOMEM);
	tell(other);
	scarce_end();
	expect(SEEDPEER_MESSAGE, 1, 1);
	expect(SEEDPEER_LOST, 0, 0);
}

TEST_WITH(the_descriptor_stays_readable_after_a_stop, begin, end)
{
	tell(messages(1, 1));
	events_stop(q);
	expect(SEEDPEER_MESSAGE, 1, 1);
	assert_true(is_readable());
}

/* A thread that reads the socket itself puts events without a notification. */
static void put_as_waiter(uint64_t first, uint64_t last)
{
	struct sub_event e = messages(first, last);

	sub_put(events_subscription(q), &e);
	batch_release(e.batch);
}

static void take_message(uint64_t seq)
{
	const struct seedpeer_event *e;

	assert_int_equal(events_take(q, &e), ERR_OK);
	assert_int_equal(e->seq, seq);
	events_release(e);
}

static void note_readable(void *readable, const struct sub_event *e)
{
	(void)e;
	*(bool *)readable = is_readable();
}

TEST_WITH(a_waiter_takes_a_lone_message_without_the_descriptor, begin, end)
{
	bool was_readable = true;

	events_set_delivery_callback(q, note_readable, &was_readable);
	put_as_waiter(1, 1);
	take_message(1);
	assert_false(was_readable);
	assert_false(is_readable());
}

TEST_WITH(the_descriptor_shows_all_that_a_waiter_leaves, begin, end)
{
	const struct seedpeer_event *e;

	put_as_waiter(1, 2);
	take_message(1);
	expect(SEEDPEER_MESSAGE, 2, 2);
	assert_false(is_readable());

	put_as_waiter(3, 3);
	put_as_waiter(5, 5);
	take_message(3);
	expect(SEEDPEER_MESSAGE, 5, 5);
	assert_false(is_readable());

	put_as_waiter(6, 6);
	scarce_after(0, true);
	assert_int_equal(events_take(q, &e), ERR_NOMEM);
	scarce_end();
	expect(SEEDPEER_MESSAGE, 6, 6);
	assert_false(is_readable());
}
