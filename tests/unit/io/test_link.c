#include "io/transport/link.h"

#include "frames.h"
#include "sockets.h"

#include "io/transport/talk.h"

#include <limits.h>
#include <netinet/tcp.h>
#include <sys/param.h>

/* Linked instead of io/os/clock.c: the clock of all threads but that of the test
 * may stand still. */
static atomic_llong still_ms;   /* where it stands, or 0 */
static atomic_uint still_looks; /* at it, while it stands */

int64_t clock_ms(void)
{
	int64_t ms = atomic_load(&still_ms);
	struct timespec t;

	if (ms != 0 && gettid() != getpid()) {
		atomic_fetch_add(&still_looks, 1);
		return ms;
	}
	clock_gettime(CLOCK_MONOTONIC, &t);
	return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

int64_t clock_next_check(__attribute__((unused)) int64_t began_ms)
{
	return clock_ms() + 5;
}

int clock_left(int64_t then_ms)
{
	int64_t now = clock_ms();

	return then_ms <= now ? 0 : (int)MIN(then_ms - now, INT_MAX);
}

struct timespec clock_monotonic_at(int64_t then_ms)
{
	then_ms = then_ms > 0 ? then_ms : 0;
	return (struct timespec){ then_ms / 1000, then_ms % 1000 * 1000000 };
}

/* For the log, which has nothing to say here. */
int64_t clock_wall_ms(void)
{
	return 0;
}

void clock_format(__attribute__((unused)) int64_t wall_ms,
		  char out[CLOCK_TEXT_MAX])
{
	out[0] = '\0';
}

/* A link on one end of a connection, raw bytes on the other. */
struct fixture {
	struct writer *writer;
	struct link *link;
	int fd[2];
	atomic_uint_fast64_t bytes_out;
	/* The callback of link_watch: */
	atomic_int drained;      /* calls */
	atomic_size_t rest;      /* bytes queued at the last one */
	atomic_int again;        /* it watches again so often */
	atomic_bool hold;        /* it waits inside until this is gone */
	atomic_int left;         /* calls that are over */
	atomic_bool wrong_place; /* on the thread of the test */
	pthread_t test;
};

static void on_drained(struct link *l)
{
	struct fixture *f = l->owner;

	atomic_store(&f->rest, link_backlog(l));
	atomic_fetch_add(&f->drained, 1);
	if (pthread_equal(pthread_self(), f->test))
		atomic_store(&f->wrong_place, true);
	while (atomic_load(&f->hold))
		nanosleep(&(struct timespec){ 0, 1000000 }, NULL);
	if (atomic_load(&f->again) > 0) {
		atomic_fetch_sub(&f->again, 1);
		link_watch(l);
		link_flush(l);
	}
	atomic_fetch_add(&f->left, 1);
}

static struct link_limits limits = { .outbox_max = 1 << 20,
				     .slow_ms = PATIENCE_MS,
				     .slow_bytes = 1 << 16 };

static bool is_near(int fd)
{
	struct tcp_info info = { 0 };
	socklen_t n = sizeof info;

	assert_int_equal(getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &n), 0);
	if (n == sizeof(int)) /* qemu tells no more */
		return true;
	return info.tcpi_rtt > 0 && info.tcpi_rtt < 2000;
}

/* Two ends of one connection, and the kernel knows how near they are. It does
 * not if the machine stood still for a moment, just while they shook hands. */
static void near_pair(int fd[2])
{
	int64_t until_ms = SOON;

	tcp_pair(ADDR_V4, fd);
	while (!is_near(fd[0]) || !is_near(fd[1])) {
		assert_true(clock_ms() < until_ms);
		close_pair(fd);
		tcp_pair(ADDR_V4, fd);
	}
}

static void open_link(struct fixture *f)
{
	struct talk t;

	near_pair(f->fd);
	talk_accept(&t, NULL, f->fd[0], NULL, FRAME_BODY_STRANGER_MAX);
	f->link = link_new(&t, &limits, &f->bytes_out, on_drained);
	assert_non_null(f->link);
	assert_ok(writer_start(&f->writer));
	f->link->owner = f;
	f->test = pthread_self();
}

static void close_link(struct fixture *f)
{
	atomic_store(&f->hold, false);
	atomic_store(&still_ms, 0);
	link_close(f->link);
	writer_end(f->writer);
	link_release(f->link);
	close_pair(f->fd);
}

/* What a body counts for beyond its own bytes. */
#define ON_TOP (FRAME_HEAD_BYTES + LINK_OVERHEAD)

/* Queues one frame whose body is n times the letter c. */
static enum err queue(struct fixture *f, char c, size_t n)
{
	struct batch *b = batch_of_frame(3, c, n);
	struct slice v = batch_all(b);
	enum err e = link_queue(f->link, &v);

	batch_release(b);
	return e;
}

static void read_exactly(int fd, uint8_t *to, size_t n)
{
	while (n > 0) {
		size_t got = 0;

		assert_ok(sock_recv(fd, to, n, &got, SOON));
		to += got;
		n -= got;
	}
}

static void expect_frame(struct fixture *f, char c, size_t n)
{
	uint8_t *bytes = malloc(FRAME_HEAD_BYTES + n);
	struct frame_head head;

	assert_non_null(bytes);
	read_exactly(f->fd[1], bytes, FRAME_HEAD_BYTES + n);
	assert_ok(frame_head_read(bytes, FRAME_BODY_MAX, &head));
	assert_int_equal(head.body_bytes, n);
	assert_int_equal(head.hops, 3);
	for (size_t i = 0; i < n; i++)
		assert_int_equal(bytes[FRAME_HEAD_BYTES + i], c);
	free(bytes);
}

static void expect_end(struct fixture *f)
{
	assert_int_equal(recv_byte(f->fd[1], SOON), ERR_CLOSED);
}

FIXTURE(open_link, close_link);

/* Here the other end is near. */
FIXTURE_TEST(what_waits_in_the_kernel_is_short)
{
	static const int options[] = { SO_SNDBUF, SO_RCVBUF };

	for (size_t i = 0; i < COUNT_OF(options); i++) {
		int bytes = 0;
		socklen_t n = sizeof bytes;

		assert_int_equal(getsockopt(f->fd[0], SOL_SOCKET, options[i],
					    &bytes, &n),
				 0);
		assert_int_equal(bytes, 262144);
	}
}

FIXTURE_TEST(frames_leave_in_order_though_more_than_one_system_call_takes)
{
	int n = 5 * LINK_BATCH;

	for (int i = 0; i < n; i++)
		assert_ok(queue(f, (char)('a' + i % 26), 10));
	link_flush(f->link);
	for (int i = 0; i < n; i++)
		expect_frame(f, (char)('a' + i % 26), 10);
	assert_int_equal(link_backlog(f->link), 0);
	assert_int_equal(atomic_load(&f->bytes_out),
			 n * (FRAME_HEAD_BYTES + 10));
}

/* Of a batch of "aa", "bbb", "cccc" what is asked for, as one entry. */
FIXTURE_TEST(of_a_batch_the_slice_leaves_and_nothing_else)
{
	uint8_t bytes[3 * FRAME_HEAD_BYTES + 9];
	struct batch_item items[4] = { { 0 } };
	struct batch *b;

	for (uint32_t i = 0; i < 3; i++)
		items[i + 1].at = items[i].at +
				  (uint32_t)put_frame(bytes + items[i].at, 3,
						      (char)('a' + i), 2 + i);
	b = batch_new(bytes, items, 3);
	assert_non_null(b);
	b->first = 70;
	assert_ok(link_queue(f->link, &(struct slice){ b, 71, 72 }));
	assert_int_equal(link_backlog(f->link),
			 2 * FRAME_HEAD_BYTES + 7 + LINK_OVERHEAD);
	assert_ok(link_queue(f->link, &(struct slice){ b, 70, 70 }));
	assert_int_equal(atomic_load(&b->refs), 3);
	link_flush(f->link);
	assert_int_equal(atomic_load(&b->refs), 1);
	expect_frame(f, 'b', 3);
	expect_frame(f, 'c', 4);
	expect_frame(f, 'a', 2);
	batch_release(b);
}

FIXTURE_TEST(a_full_outbox_refuses_but_a_drained_one_takes_any_frame)
{
	size_t half = limits.outbox_max / 2 - ON_TOP;

	assert_ok(queue(f, 'x', half));
	assert_int_equal(queue(f, 'y', half + 1), ERR_FULL);
	assert_ok(queue(f, 'z', half));
	assert_int_equal(link_backlog(f->link), limits.outbox_max);
	link_use_writer(f->link, f->writer);
	link_flush(f->link);
	expect_frame(f, 'x', half);
	expect_frame(f, 'z', half);
	EVENTUALLY(link_backlog(f->link) == 0);
	assert_ok(queue(f, 'x', LINK_LOW - ON_TOP));
	assert_ok(queue(f, 'y', FRAME_BODY_MAX));
	assert_int_equal(queue(f, 'z', 2), ERR_FULL);
}

/* Queues and flushes until the kernel takes no more; returns the frames. */
static size_t fill(struct fixture *f)
{
	size_t n = 0;

	while (queue(f, 'f', 60000) == ERR_OK) {
		link_flush(f->link);
		n++;
	}
	assert_true(link_backlog(f->link) > 0);
	return n;
}

static void expect_all(struct fixture *f, size_t n)
{
	for (size_t i = 0; i < n; i++)
		expect_frame(f, 'f', 60000);
}

FIXTURE_TEST(a_stuck_link_holds_up_no_other_link_of_its_writer)
{
	struct fixture other = { 0 };
	size_t here = fill(f), there;

	open_link(&other);
	there = fill(&other);
	link_use_writer(f->link, f->writer);
	link_use_writer(other.link, f->writer);
	expect_all(&other, there);
	fill(&other);
	expect_all(f, here);
	close_link(&other);
}

/* --- slow -------------------------------------------------------------- */

/* The writer has drawn its conclusions from what the clock says. */
static void let_it_look(struct fixture *f)
{
	unsigned before = atomic_load(&still_looks);

	EVENTUALLY(link_fault(f->link) != LINK_NO_FAULT ||
		   atomic_load(&still_looks) - before > 20);
}

/* Who was stopped himself calls nobody slow: the other may have been stopped,
 * too. */
FIXTURE_TEST(who_takes_too_little_is_slow_unless_we_were_stopped)
{
	fill(f);
	f->link->limits.slow_ms = 5;
	/* The kernel may still take something; that is too little, too. */
	f->link->limits.slow_bytes = UINT64_MAX;
	atomic_store(&still_ms, clock_ms());
	link_use_writer(f->link, f->writer);
	let_it_look(f);
	atomic_fetch_add(&still_ms, 60000);
	let_it_look(f);
	assert_int_equal(link_fault(f->link), LINK_NO_FAULT);
	atomic_fetch_add(&still_ms, 5);
	EVENTUALLY(link_fault(f->link) == LINK_SLOW);
	assert_int_equal(queue(f, 'x', 10), ERR_CLOSED);
}

/* --- waiting for room -------------------------------------------------- */

FIXTURE_TEST(waiting_for_room_ends_when_nothing_moves_or_at_the_deadline)
{
	int64_t until_ms = SOON, begun = clock_ms();

	fill(f);
	/* Since ever, but the last byte is younger than `begun`. */
	assert_false(link_wait_room(f->link, 0, 0, 100, INT64_MAX));
	assert_true(clock_ms() >= begun + 100);
	begun = clock_ms();
	assert_false(link_wait_room(f->link, 0, begun, 50, INT64_MAX));
	assert_true(clock_ms() >= begun + 50);
	begun = clock_ms();
	assert_false(link_wait_room(f->link, 0, begun, 10 * PATIENCE_MS,
				    begun + 50));
	assert_true(clock_ms() >= begun + 50);
	assert_true(clock_ms() < until_ms);
}

static void *wait_for_room(void *arg)
{
	struct fixture *f = arg;
	bool room = link_wait_room(f->link, 0, clock_ms(), 2 * PATIENCE_MS,
				   INT64_MAX);

	return room ? f : NULL;
}

static bool somebody_waits(struct link *l)
{
	bool waits;

	mutex_lock(&l->mu);
	waits = l->waiters > 0;
	mutex_unlock(&l->mu);
	return waits;
}

FIXTURE_TEST(a_link_is_slow_only_if_it_moves_little_while_it_is_waited_for)
{
	size_t n = fill(f);
	pthread_t waiter;

	assert_false(link_wait_room(f->link, 0, clock_ms(), 20, INT64_MAX));
	assert_false(link_is_slow(f->link, PATIENCE_MS, 1));
	assert_true(link_is_slow(f->link, 1, 1));
	assert_false(link_is_slow(f->link, 1, 1));

	assert_false(link_wait_room(f->link, 0, clock_ms(), 20, INT64_MAX));
	assert_ok(thread_start(&waiter, wait_for_room, f, "wait"));
	EVENTUALLY(somebody_waits(f->link));
	link_use_writer(f->link, f->writer);
	expect_all(f, n);
	thread_join(waiter);
	assert_false(link_is_slow(f->link, 1, 1));
}

/* Whatever ends the link: who waits is woken, and nobody waits any more. */
static void expect_end_wakes(struct fixture *f, void (*end)(struct link *l))
{
	int64_t until_ms = SOON;
	pthread_t waiter;
	void *room = NULL;

	fill(f);
	assert_ok(thread_start(&waiter, wait_for_room, f, "wait"));
	EVENTUALLY(somebody_waits(f->link));
	end(f->link);
	assert_int_equal(pthread_join(waiter, &room), 0);
	assert_ptr_equal(room, f);
	assert_ptr_equal(wait_for_room(f), f);
	assert_true(clock_ms() < until_ms);
}

FIXTURE_TEST(finishing_wakes_who_waits_for_room)
{
	expect_end_wakes(f, link_finish);
}

FIXTURE_TEST(aborting_wakes_who_waits_for_room)
{
	expect_end_wakes(f, link_abort);
}

/* --- its end ----------------------------------------------------------- */

FIXTURE_TEST(finishing_sends_the_rest_and_then_half_closes)
{
	uint8_t byte = 7, back = 0;
	size_t got = 0;

	assert_ok(queue(f, 'l', 500));
	link_finish(f->link);
	assert_int_equal(queue(f, 'x', 10), ERR_CLOSED);
	expect_frame(f, 'l', 500);
	expect_end(f);
	/* The other direction still works: nothing under way is lost. */
	assert_ok(sock_send(f->fd[1], &byte, 1, SOON));
	assert_ok(sock_recv(f->fd[0], &back, 1, &got, SOON));
	assert_int_equal(back, 7);
}

/* Nobody closes the far end, but our reader comes back. */
static void expect_finish_ends(struct fixture *f)
{
	link_finish(f->link);
	assert_int_not_equal(recv_byte(f->fd[0], SOON), ERR_TIMEOUT);
}

FIXTURE_TEST(a_finished_link_does_not_wait_for_ever_for_the_end)
{
	link_use_writer(f->link, f->writer);
	expect_finish_ends(f);
}

/* Also not for one that takes nothing at all, however patient we are. */
FIXTURE_TEST(a_finished_link_does_not_wait_for_who_is_stuck)
{
	f->link->limits.slow_ms = 2 * PATIENCE_MS;
	fill(f);
	link_use_writer(f->link, f->writer);
	EVENTUALLY(others_sleep()); /* the writer waits for the kernel */
	expect_finish_ends(f);
}

FIXTURE_TEST(aborting_wakes_the_reader_and_drops_the_queue)
{
	assert_ok(queue(f, 'x', 100));
	link_abort(f->link);
	link_abort(f->link);
	assert_int_equal(link_backlog(f->link), 0);
	assert_int_not_equal(recv_byte(f->fd[0], SOON), ERR_OK);
	expect_end(f);
}

static void *queue_many(void *arg)
{
	struct fixture *f = arg;

	for (int i = 0; i < 500; i++) {
		while (queue(f, 'q', 1000) == ERR_FULL)
			(void)!link_wait_room(f->link, limits.outbox_max / 2,
					      clock_ms(), PATIENCE_MS, SOON);
		link_flush(f->link);
	}
	return NULL;
}

FIXTURE_TEST(frames_of_many_threads_never_mix)
{
	pthread_t threads[4];

	link_use_writer(f->link, f->writer);
	for (size_t i = 0; i < COUNT_OF(threads); i++)
		assert_ok(thread_start(&threads[i], queue_many, f, "queue"));
	for (int i = 0; i < 2000; i++)
		expect_frame(f, 'q', 1000);
	for (size_t i = 0; i < COUNT_OF(threads); i++)
		thread_join(threads[i]);
}

/* --- watching ---------------------------------------------------------- */

FIXTURE_TEST(a_watched_link_says_once_that_it_drained)
{
	size_t n = fill(f);

	link_watch(f->link);
	link_use_writer(f->link, f->writer);
	expect_all(f, n);
	EVENTUALLY(atomic_load(&f->left) == 1);
	assert_true(link_wait_room(f->link, 0, clock_ms(), PATIENCE_MS, SOON));
	assert_int_equal(link_backlog(f->link), 0);
	link_watch(f->link); /* had there been more calls, they came before */
	EVENTUALLY(atomic_load(&f->left) == 2);
	assert_int_equal(atomic_load(&f->drained), 2);
	assert_false(atomic_load(&f->wrong_place));
}

static void read_a_little(int fd)
{
	uint8_t junk[16384];

	(void)!recv(fd, junk, sizeof junk, MSG_DONTWAIT);
}

/* The kernel takes little at a time: the outbox sinks slowly, and what passes
 * the mark is not the end yet. */
FIXTURE_TEST(a_link_is_drained_when_little_is_left_not_when_all_went)
{
	int small = 16384;

	setsockopt(f->fd[0], SOL_SOCKET, SO_SNDBUF, &small, sizeof small);
	setsockopt(f->fd[1], SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
	stuff(f->fd[0]);
	for (int i = 0; i < 11; i++)
		assert_ok(queue(f, 'f', 50000));
	link_flush(f->link);
	link_watch(f->link);
	link_use_writer(f->link, f->writer);
	EVENTUALLY((read_a_little(f->fd[1]), atomic_load(&f->left) == 1));
	assert_in_range(atomic_load(&f->rest), 1, LINK_LOW);
}

FIXTURE_TEST(whoever_sends_the_last_the_writer_tells)
{
	link_use_writer(f->link, f->writer);
	link_watch(f->link);
	EVENTUALLY(atomic_load(&f->left) == 1); /* it runs, and waits again */
	for (int i = 0; i < 2400; i++) /* much to count, little to send */
		assert_ok(queue(f, 'f', 1));
	link_watch(f->link);
	assert_int_equal(atomic_load(&f->drained), 1);
	link_flush(f->link);
	EVENTUALLY(atomic_load(&f->left) == 2);
	assert_false(atomic_load(&f->wrong_place));
}

FIXTURE_TEST(a_callback_may_watch_and_flush_again)
{
	atomic_store(&f->again, 5);
	link_watch(f->link); /* not forgotten until the writer runs */
	assert_int_equal(atomic_load(&f->drained), 0);
	link_use_writer(f->link, f->writer);
	EVENTUALLY(atomic_load(&f->left) == 6);
}

FIXTURE_TEST(a_full_link_that_ends_drains_for_nobody)
{
	fill(f);
	link_watch(f->link);
	link_use_writer(f->link, f->writer);
	link_abort(f->link); /* what is left is little, and means nothing */
	link_close(f->link);
	link_watch(f->link);
	assert_int_equal(atomic_load(&f->drained), 0);
}

FIXTURE_TEST(a_link_that_says_goodbye_is_not_asked_for_more)
{
	size_t n = fill(f);

	link_watch(f->link);
	link_finish(f->link);
	link_use_writer(f->link, f->writer);
	expect_all(f, n);
	expect_end(f);
	link_watch(f->link);
	link_close(f->link);
	assert_int_equal(atomic_load(&f->drained), 0);
}

static void *close_and_look(void *arg)
{
	struct fixture *f = arg;

	link_close(f->link);
	/* As a return value: did the callback outlive it? */
	return atomic_load(&f->left) == 1 ? f : NULL;
}

FIXTURE_TEST(closing_waits_for_a_callback_that_runs)
{
	void *done = NULL;
	pthread_t closer;

	atomic_store(&f->hold, true);
	link_use_writer(f->link, f->writer);
	link_watch(f->link);
	EVENTUALLY(atomic_load(&f->drained) == 1);
	assert_ok(thread_start(&closer, close_and_look, f, "close"));
	/* Its abort ends the link for us: it is inside of link_close now. */
	EVENTUALLY(queue(f, 'x', 1) == ERR_CLOSED);
	atomic_store(&f->hold, false);
	assert_int_equal(pthread_join(closer, &done), 0);
	assert_ptr_equal(done, f);
}
