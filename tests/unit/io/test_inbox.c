#include "io/transport/inbox.h"

#include "frames.h"
#include "scarce.h"
#include "sockets.h"

struct fixture {
	int fd[2]; /* the inbox reads 0, the test writes 1 */
	struct channel channel;
	struct inbox in;
};

static bool records; /* see __wrap_channel_open */

static void open_inbox(struct fixture *f)
{
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, f->fd), 0);
	channel_init_plain(&f->channel);
	inbox_init(&f->in, &f->channel, FRAME_BODY_MAX);
	records = false;
}

static void close_inbox(struct fixture *f)
{
	inbox_free(&f->in);
	close_pair(f->fd);
}

static void feed(struct fixture *f, const void *bytes, size_t n)
{
	size_t got;

	if (n == 0)
		return;
	assert_int_equal(write(f->fd[1], bytes, n), (ssize_t)n);
	while (sock_has_bytes(f->fd[0]))
		assert_ok(inbox_fill(&f->in, f->fd[0], SOON, &got));
}

static void take(struct fixture *f, uint8_t hops, char letter, size_t n)
{
	struct frame_head head, same;
	const uint8_t *frame = NULL;

	assert_ok(inbox_next(&f->in, &head, &frame));
	assert_int_equal(head.hops, hops);
	assert_int_equal(head.body_bytes, n);
	assert_ok(frame_head_read(frame, FRAME_BODY_MAX, &same));
	assert_int_equal(same.body_bytes, n);
	for (size_t i = 0; i < n; i++)
		assert_true(frame[FRAME_HEAD_BYTES + i] == letter);
}

static enum err look(struct fixture *f)
{
	struct frame_head head;
	const uint8_t *frame;

	return inbox_next(&f->in, &head, &frame);
}

static void expect_nothing(struct fixture *f)
{
	assert_int_equal(look(f), ERR_NOT_FOUND);
	assert_false(inbox_partial(&f->in));
}

FIXTURE(open_inbox, close_inbox);

/* --- frames ------------------------------------------------------------ */

FIXTURE_TEST(frames_come_out_whole_in_whatever_pieces_they_arrive)
{
	static const size_t pieces[] = { 1, 13, 30000 };
	static uint8_t bytes[1000 * 64];
	size_t n = 0;

	for (unsigned i = 0; i < 1000; i++)
		n += put_frame(bytes + n, 3, 'c', 2 + i % 50);
	for (size_t k = 0; k < COUNT_OF(pieces); k++) {
		unsigned taken = 0;
		size_t whole = 0;

		for (size_t at = 0; at < n; at += pieces[k]) {
			size_t left = n - at;
			size_t end = at + (left < pieces[k] ? left : pieces[k]);

			feed(f, bytes + at, end - at);
			while (whole + FRAME_HEAD_BYTES + 2 + taken % 50 <=
			       end) {
				take(f, 3, 'c', 2 + taken % 50);
				whole += FRAME_HEAD_BYTES + 2 + taken++ % 50;
			}
			assert_int_equal(look(f), ERR_NOT_FOUND);
			assert_int_equal(inbox_partial(&f->in), whole < end);
		}
		assert_int_equal(taken, 1000);
	}
}

FIXTURE_TEST(a_stranger_is_held_short_until_introduced)
{
	uint8_t bytes[2000];

	f->in.body_max = FRAME_BODY_STRANGER_MAX;
	feed(f, bytes, put_frame(bytes, 0, 'd', FRAME_BODY_STRANGER_MAX));
	take(f, 0, 'd', FRAME_BODY_STRANGER_MAX);
	feed(f, bytes, put_frame(bytes, 0, 'e', FRAME_BODY_STRANGER_MAX + 1));
	assert_int_equal(look(f), ERR_RANGE);
	assert_int_equal(look(f), ERR_RANGE);
	f->in.body_max = FRAME_BODY_MAX;
	take(f, 0, 'e', FRAME_BODY_STRANGER_MAX + 1);
}

FIXTURE_TEST(passes_on_what_the_socket_says)
{
	uint8_t bytes[32];
	size_t n = put_frame(bytes, 0, 'h', 10), got = 99;

	assert_int_equal(inbox_fill(&f->in, f->fd[0], 0, &got), ERR_TIMEOUT);
	feed(f, bytes, n - 1);
	sock_close(f->fd[1]);
	f->fd[1] = -1;
	assert_int_equal(inbox_fill(&f->in, f->fd[0], SOON, &got), ERR_CLOSED);
	assert_int_equal(got, 99);
	assert_true(inbox_partial(&f->in));
}

/* --- memory ------------------------------------------------------------ */

FIXTURE_TEST(a_promise_costs_no_memory)
{
	static const uint8_t head[] = { 1, 0, 0, 0, 0, 0x18, 0, 0 };

	feed(f, head, sizeof head);
	assert_int_equal(look(f), ERR_NOT_FOUND);
	assert_true(inbox_partial(&f->in));
	assert_true(f->in.raw.cap <= INBOX_IDLE_BYTES);
}

struct writer {
	int fd;
	const uint8_t *bytes;
	size_t n;
};

static void *write_all(void *arg)
{
	struct writer *w = arg;

	if (sock_send(w->fd, w->bytes, w->n, SOON) != ERR_OK)
		abort();
	return NULL;
}

/* Sends from another thread, as no socket holds that much. */
static void pass_largest_frame(struct fixture *f)
{
	uint8_t *bytes = malloc(FRAME_HEAD_BYTES + FRAME_BODY_MAX);
	struct writer w = { .fd = f->fd[1], .bytes = bytes };
	size_t got;
	pthread_t t;

	assert_non_null(bytes);
	w.n = put_frame(bytes, 7, 'z', FRAME_BODY_MAX);
	assert_ok(thread_start(&t, write_all, &w, "writer"));
	while (f->in.raw.len < w.n) {
		assert_ok(inbox_fill(&f->in, f->fd[0], SOON, &got));
		assert_true(got <= INBOX_READ_BYTES);
	}
	thread_join(t);
	take(f, 7, 'z', FRAME_BODY_MAX);
	free(bytes);
}

FIXTURE_TEST(after_the_largest_frame_memory_goes_back_at_once_and_later)
{
	uint8_t bytes[32];
	size_t n = put_frame(bytes, 0, 'f', 10), got;

	pass_largest_frame(f);
	assert_true(f->in.raw.cap > INBOX_READ_BYTES);
	assert_int_equal(inbox_fill(&f->in, f->fd[0], 0, &got), ERR_TIMEOUT);
	assert_in_range(f->in.raw.cap, INBOX_IDLE_BYTES + 1, INBOX_READ_BYTES);
	for (int i = 0; i < 40; i++) {
		feed(f, bytes, n);
		take(f, 0, 'f', 10);
	}
	assert_int_equal(inbox_fill(&f->in, f->fd[0], 0, &got), ERR_TIMEOUT);
	assert_true(f->in.raw.cap <= INBOX_IDLE_BYTES);
}

FIXTURE_TEST(a_stream_of_smaller_frames_gets_a_smaller_buffer)
{
	static uint8_t bytes[40 * (FRAME_HEAD_BYTES + 60000)];
	struct writer w = { .fd = f->fd[1], .bytes = bytes };
	size_t got, largest = 0;
	pthread_t t;

	f->in.body_max = 131072;
	while (w.n < sizeof bytes)
		w.n += put_frame(bytes + w.n, 0, 'p', 60000);
	assert_ok(thread_start(&t, write_all, &w, "writer"));
	for (int i = 0; i < 40; i++) {
		while (f->in.raw.len - f->in.start < FRAME_HEAD_BYTES + 60000)
			assert_ok(inbox_fill(&f->in, f->fd[0], SOON, &got));
		if (f->in.raw.cap > largest)
			largest = f->in.raw.cap;
		take(f, 0, 'p', 60000);
	}
	thread_join(t);
	assert_in_range(largest, 60000, 131072);
}

FIXTURE_TEST(without_memory_bytes_stay_and_come_later)
{
	uint8_t bytes[64];
	size_t n = put_frame(bytes, 3, 'm', 20), got = 99;

	assert_int_equal(write(f->fd[1], bytes, n), (ssize_t)n);
	scarce_after(0, true);
	assert_int_equal(inbox_fill(&f->in, f->fd[0], SOON, &got), ERR_NOMEM);
	assert_int_equal(scarce_end(), 1);
	assert_int_equal(got, 99);
	assert_ok(inbox_fill(&f->in, f->fd[0], SOON, &got));
	assert_int_equal(got, n);
	scarce_after(0, true); /* where it lies it needs none */
	take(f, 3, 'm', 20);
	assert_int_equal(scarce_end(), 0);
	expect_nothing(f);
}

/* --- a channel that does something ------------------------------------- */

/* tests/rules.mk puts this in front of channel_open: records of a length byte
 * and that many bytes, each but the length with its bits turned over; a length
 * of 0 is a forgery. */
enum err __wrap_channel_open(struct channel *c, uint8_t *in, size_t n,
			     size_t *used, uint8_t **plain, size_t *plain_n);
enum err __real_channel_open(struct channel *c, uint8_t *in, size_t n,
			     size_t *used, uint8_t **plain, size_t *plain_n);

enum err __wrap_channel_open(struct channel *c, uint8_t *in, size_t n,
			     size_t *used, uint8_t **plain, size_t *plain_n)
{
	if (!records)
		return __real_channel_open(c, in, n, used, plain, plain_n);
	if (in[0] == 0)
		return ERR_SYNTAX;
	*used = *plain_n = 0;
	if (n < 1u + in[0])
		return ERR_OK;
	*used = 1u + in[0];
	*plain = in + 1;
	*plain_n = in[0];
	for (size_t i = 1; i < *used; i++)
		in[i] ^= 0xff;
	return ERR_OK;
}

static size_t put_record(uint8_t *at, const uint8_t *bytes, size_t n)
{
	at[0] = (uint8_t)n;
	for (size_t i = 0; i < n; i++)
		at[1 + i] = bytes[i] ^ 0xff;
	return 1 + n;
}

/* Two frames in three records, of which none ends where a frame does; the
 * bytes arrive in two parts, cut anywhere. Then a forgery. */
FIXTURE_TEST(records_of_a_channel_need_not_fit_the_frames)
{
	uint8_t plain[64], sealed[80];
	size_t n = put_frame(plain, 1, 'a', 9), all, got = 99;

	n += put_frame(plain + n, 2, 'b', 17);
	all = put_record(sealed, plain, 5);
	all += put_record(sealed + all, plain + 5, 20);
	all += put_record(sealed + all, plain + 25, n - 25);
	records = true;
	for (size_t i = 0; i <= all; i++) {
		feed(f, sealed, i);
		feed(f, sealed + i, all - i);
		take(f, 1, 'a', 9);
		take(f, 2, 'b', 17);
		expect_nothing(f);
	}
	sealed[all++] = 0;
	assert_int_equal(write(f->fd[1], sealed, all), (ssize_t)all);
	assert_int_equal(inbox_fill(&f->in, f->fd[0], SOON, &got), ERR_SYNTAX);
	assert_int_equal(got, 99);
}
