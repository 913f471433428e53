#include "engine/client/burst.h"

#include "sockets.h"

#include <unistd.h>

#define COUNT 3000

/* A slow sink, which checks that messages are numbered in order. */
static struct {
	atomic_uint next, calls, wrong, limit;
} seen;

static enum err sink(void *ctx, const struct line *v, size_t n, size_t *sent)
{
	(void)ctx;
	seen.calls++;
	usleep(200);
	for (*sent = 0; *sent < n && seen.next < seen.limit; ++*sent, v++) {
		unsigned number = seen.next;

		seen.wrong += memcmp(v->text, &number, sizeof number) != 0 ||
			      memcmp(v->topic.at, "a.b", 3) != 0;
		seen.next++;
	}
	return *sent == n ? ERR_OK : ERR_NOMEM;
}

static struct burst *begin(unsigned limit)
{
	struct burst *b = burst_new(sink, NULL);

	assert_non_null(b);
	seen.next = seen.calls = seen.wrong = 0;
	seen.limit = limit;
	return b;
}

/* Some messages are too large to be queued. */
static bool send_number(struct burst *b, unsigned number)
{
	static unsigned text[16384];
	struct line l = { .text = text,
			  .bytes = number % 700 == 1 ? sizeof text : 400,
			  .topic = { "a.b", 3 } };
	size_t sent;

	text[0] = number;
	return burst_send(b, &l, 1, true, &sent) == ERR_OK && sent == 1;
}

TEST(burst_is_batched_in_order_and_needs_no_flush)
{
	struct burst *b = begin(COUNT);

	assert_true(send_number(b, 0));
	assert_int_equal(seen.next, 1);
	for (unsigned i = 1; i < COUNT; i++)
		assert_true(send_number(b, i));
	EVENTUALLY(seen.next == COUNT);
	burst_free(b);
	assert_int_equal(seen.wrong, 0);
	assert_compare(seen.calls, <, COUNT);
}

TEST(accepted_messages_survive_an_error_of_the_sink)
{
	struct burst *b = begin(1000);
	unsigned accepted = 0;

	while (accepted < COUNT && send_number(b, accepted))
		accepted++;
	assert_in_range(accepted, 1000, 1000 + 2 * PUBLISH_MAX);
	assert_int_equal(burst_queued(b), accepted - 1000);
	seen.limit = COUNT;
	assert_int_equal(burst_drain(b), ERR_OK);
	assert_int_equal(seen.next, accepted);
	assert_int_equal(seen.wrong, 0);
	burst_free(b);
}
