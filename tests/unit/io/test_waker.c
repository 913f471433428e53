#include "io/os/waker.h"

#include "sockets.h"

/* A thread that blocks on fd under a waker, and what came of it. */
struct victim {
	struct waker waker;
	int fd;
	struct addr to;
	int64_t deadline_ms;
	enum err (*act)(struct victim *v);
	atomic_int tid;
	enum err result;
};

static enum err act_recv(struct victim *v)
{
	return recv_byte(v->fd, v->deadline_ms);
}

static enum err act_send(struct victim *v)
{
	static char more_than_fits[32 << 20];

	return sock_send(v->fd, more_than_fits, sizeof more_than_fits,
			 v->deadline_ms);
}

static enum err act_accept(struct victim *v)
{
	struct addr remote;
	int fd;

	return sock_accept(v->fd, &fd, &remote);
}

static enum err act_connect(struct victim *v)
{
	return sock_connect(v->fd, &v->to, v->deadline_ms);
}

static enum err act_sleep(struct victim *v)
{
	return waker_sleep(&v->waker, v->deadline_ms);
}

static void *run_victim(void *arg)
{
	struct victim *v = arg;

	atomic_store(&v->tid, gettid());
	v->result = v->act(v);
	return NULL;
}

/* Starts it, waits until it is blocked, stops the waker: it must be back long
 * before its deadline. */
static enum err wake(struct victim *v)
{
	pthread_t t;

	waker_init(&v->waker);
	assert_ok(waker_watch(&v->waker, v->fd));
	assert_ok(thread_start(&t, run_victim, v, "victim"));
	EVENTUALLY(atomic_load(&v->tid) != 0 && asleep(atomic_load(&v->tid)));
	waker_stop(&v->waker);
	thread_join(t);
	waker_unwatch(&v->waker);
	waker_destroy(&v->waker);
	return v->result;
}

TEST(wakes_who_reads_or_writes)
{
	const struct {
		enum err (*act)(struct victim *v);
		int64_t deadline_ms;
		enum err want;
	} cases[] = {
		{ act_recv, INT64_MAX, ERR_CLOSED },
		{ act_recv, SOON, ERR_CLOSED },
		{ act_send, SOON, ERR_RESET },
	};

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		struct victim v = { .act = cases[i].act,
				    .deadline_ms = cases[i].deadline_ms };
		int fd[2];

		tcp_pair(ADDR_V4, fd);
		v.fd = fd[0];
		assert_int_equal(wake(&v), cases[i].want);
		close_pair(fd);
	}
}

TEST(wakes_an_accept)
{
	struct victim v = { .act = act_accept };
	struct addr bound;

	v.fd = listen_local(ADDR_V4, &bound);
	assert_int_equal(wake(&v), ERR_SYSTEM);
	sock_close(v.fd);
}

TEST(wakes_a_connect_that_hangs_or_begins_after_the_stop)
{
	struct victim v = { .act = act_connect, .deadline_ms = SOON };
	struct full_listener full;
	struct waker w;

	full_listener_open(&full);
	v.to = full.addr;
	assert_ok(sock_open(&v.to, &v.fd));
	assert_int_equal(wake(&v), ERR_RESET);
	sock_close(v.fd);
	waker_init(&w);
	assert_ok(sock_open(&v.to, &v.fd));
	assert_ok(waker_watch(&w, v.fd));
	waker_stop(&w);
	assert_int_equal(sock_connect(v.fd, &v.to, SOON), ERR_SYSTEM);
	waker_unwatch(&w);
	waker_destroy(&w);
	sock_close(v.fd);
	full_listener_close(&full);
}

TEST(wakes_a_sleeper)
{
	struct victim v = { .act = act_sleep,
			    .fd = -1,
			    .deadline_ms = INT64_MAX };

	assert_int_equal(wake(&v), ERR_STOPPED);
}

TEST(a_sleep_ends_at_its_deadline_and_after_a_stop_at_once)
{
	int64_t start_ms = clock_ms();
	struct waker w;

	waker_init(&w);
	assert_int_equal(waker_sleep(&w, start_ms + 20), ERR_TIMEOUT);
	assert_true(clock_ms() >= start_ms + 19);
	assert_int_equal(waker_sleep(&w, start_ms), ERR_TIMEOUT);
	assert_false(waker_stopped(&w));
	waker_stop(&w);
	waker_stop(&w);
	assert_true(waker_stopped(&w));
	assert_int_equal(waker_watch(&w, 0), ERR_STOPPED);
	assert_int_equal(waker_sleep(&w, INT64_MAX), ERR_STOPPED);
	waker_destroy(&w);
}

TEST(leaves_alone_what_it_does_not_watch)
{
	struct waker w;
	int fd[2];
	char c = 0;
	size_t got = 0;

	tcp_pair(ADDR_V6, fd);
	waker_init(&w);
	assert_ok(waker_watch(&w, fd[0]));
	waker_unwatch(&w);
	waker_stop(&w);
	assert_ok(sock_send(fd[0], "x", 1, SOON));
	assert_ok(sock_recv(fd[1], &c, 1, &got, SOON));
	assert_int_equal(c, 'x');
	waker_destroy(&w);
	close_pair(fd);
}
