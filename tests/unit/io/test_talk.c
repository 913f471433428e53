#include "io/transport/talk.h"

#include "sockets.h"

#include "wire/codec.h"

/* How far away everybody is; 0: as the kernel says. */
static int64_t rtt_ms;

int64_t __real_sock_rtt_us(int fd);
int64_t __wrap_sock_rtt_us(int fd);
int64_t __wrap_sock_rtt_us(int fd)
{
	return rtt_ms > 0 ? rtt_ms * 1000 : __real_sock_rtt_us(fd);
}

/* A caller's talk, and that of the other side. */
struct fixture {
	struct waker waker;
	struct talk talk, far;
	int listener, far_fd;
	struct addr addr;
};

static void open_talk(struct fixture *f)
{
	struct addr remote;

	f->listener = listen_local(ADDR_V4, &f->addr);
	waker_init(&f->waker);
	assert_ok(talk_open(&f->talk, NULL, &f->addr, &f->waker, SOON));
	assert_ok(sock_accept(f->listener, &f->far_fd, &remote));
	talk_accept(&f->far, NULL, f->far_fd, NULL, FRAME_BODY_STRANGER_MAX);
}

static void close_talk(struct fixture *f)
{
	talk_close(&f->talk);
	talk_close(&f->far);
	waker_destroy(&f->waker);
	assert_int_equal(close(f->far_fd), 0); /* it was only borrowed */
	sock_close(f->listener);
}

FIXTURE(open_talk, close_talk);

static struct message liveliness(uint64_t nonce)
{
	struct message m = { .type = MSG_LIVELINESS };

	m.liveliness.nonce = nonce;
	return m;
}

static struct message liveliness_reply(uint64_t nonce)
{
	struct message m = { .type = MSG_LIVELINESS_REPLY };

	m.liveliness_reply.nonce = nonce;
	m.liveliness_reply.id.incarnation = 5;
	m.liveliness_reply.id.addr = local_addr(ADDR_V6);
	m.liveliness_reply.id.addr.port = 4000;
	return m;
}

static void say(struct fixture *f, const struct message *m)
{
	assert_ok(talk_send(&f->far, m, SOON));
}

static void expect_heard(struct talk *t, enum message_type type)
{
	struct message m;

	assert_ok(talk_recv(t, &m, SOON));
	assert_int_equal(m.type, type);
	message_clear(&m);
}

static void expect_refused(struct talk *t, enum err e)
{
	struct message m;

	assert_int_equal(talk_recv(t, &m, SOON), e);
}

static void say_body(struct fixture *f, const char *body)
{
	uint8_t bytes[256];
	struct frame_head h = { .body_bytes = (uint32_t)strlen(body) };

	frame_head_write(&h, bytes);
	memcpy(bytes + FRAME_HEAD_BYTES, body, strlen(body));
	assert_ok(sock_send(f->far_fd, bytes, FRAME_HEAD_BYTES + strlen(body),
			    SOON));
}

FIXTURE_TEST(sends_and_receives_messages)
{
	struct message m = liveliness(17), reply = liveliness_reply(17);

	assert_ok(talk_send(&f->talk, &m, SOON));
	expect_heard(&f->far, MSG_LIVELINESS);
	say(f, &reply);
	expect_heard(&f->talk, MSG_LIVELINESS_REPLY);
}

/* The kernel may do the waiting; that changes nothing but that it counts ticks,
 * and takes several for one when the machine was busy. */
FIXTURE_TEST(silence_ends_at_the_deadline_with_and_without_patience)
{
	struct message m = liveliness(3), got;
	int64_t start_ms;

	for (int patience_ms = 0; patience_ms <= 60; patience_ms += 60) {
		if (patience_ms > 0)
			talk_patience(&f->talk, patience_ms);
		start_ms = clock_ms();
		assert_int_equal(talk_recv(&f->talk, &got, start_ms + 60),
				 ERR_TIMEOUT);
		assert_true(clock_ms() >= start_ms + (patience_ms ? 30 : 59));
	}
	/* Another deadline is kept all the same. */
	talk_patience(&f->talk, PATIENCE_MS);
	start_ms = clock_ms();
	assert_int_equal(talk_recv(&f->talk, &got, start_ms + 10), ERR_TIMEOUT);
	assert_true(clock_ms() < start_ms + PATIENCE_MS);
	say(f, &m);
	expect_heard(&f->talk, MSG_LIVELINESS);
}

FIXTURE_TEST(a_question_waits_for_its_kind_of_answer)
{
	struct message m = liveliness(1), answer = liveliness_reply(1), got;

	for (int i = 0; i < 2; i++) {
		say_body(f, "{\"type\":\"Something New\"}");
		say(f, &m);
	}
	say(f, &answer);
	/* An unknown type is told and does no harm. */
	expect_refused(&f->talk, ERR_UNKNOWN);
	expect_heard(&f->talk, MSG_LIVELINESS);
	assert_ok(talk_ask(&f->talk, &m, MSG_LIVELINESS_REPLY, &got, SOON));
	assert_int_equal(got.liveliness_reply.nonce, 1);
	message_clear(&got);
}

FIXTURE_TEST(a_breach_comes_with_its_reason)
{
	static const struct {
		uint8_t head[FRAME_HEAD_BYTES];
		enum err want;
		const char *why;
	} cases[] = {
		{ { 2, 0, 0, 0, 0, 0, 0, 2 },
		  ERR_VERSION,
		  "protocol version 2 instead of 1" },
		{ { 1, 0, 0, 0, 0, 0, 0, 1 },
		  ERR_RANGE,
		  "frame length out of range" },
		{ { 1, 0, 0, 9, 0, 0, 0, 2 },
		  ERR_SYNTAX,
		  "malformed frame header" },
	};

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		inbox_free(&f->talk.inbox);
		assert_ok(sock_send(f->far_fd, cases[i].head, FRAME_HEAD_BYTES,
				    SOON));
		expect_refused(&f->talk, cases[i].want);
		assert_string_equal(f->talk.why, cases[i].why);
	}
	inbox_free(&f->talk.inbox);
	say_body(f, "{\"type\":\"Liveliness\",\"nonce\":-1}");
	expect_refused(&f->talk, ERR_SYNTAX);
	assert_true(strlen(f->talk.why) > 0);
}

FIXTURE_TEST(a_handshake_on_a_plain_connection_is_named)
{
	static const uint8_t hello[CHANNEL_HELLO_BYTES] = { 0xd5, 'S', 'n',
							    'P' };

	assert_ok(sock_send(f->far_fd, hello, sizeof hello, SOON));
	expect_refused(&f->talk, ERR_VERSION);
	assert_non_null(strstr(f->talk.why, "connected with a key"));
}

FIXTURE_TEST(a_stranger_may_say_little)
{
	static const uint8_t head[] = { 1, 0, 0, 0, 0, 0, 2, 1 };

	assert_ok(sock_send(f->talk.fd, head, sizeof head, SOON));
	expect_refused(&f->far, ERR_RANGE);
}

struct dribbler {
	int fd;
	bool whole; /* whole frames, or bytes of one */
	atomic_bool enough;
};

/* Fast enough that there is always something to read. Who still reads after a
 * long time sees the end of it. */
static void *dribble(void *arg)
{
	static const char promise[] = "\1\0\0\0\0\x10\0\0";
	static const char one[] = "\1\0\0\0\0\0\0\x1f"
				  "{\"type\":\"Liveliness\",\"nonce\":7}";
	struct dribbler *d = arg;
	char chatter[200 * (sizeof one - 1)];
	size_t n = d->whole ? sizeof chatter : 1;
	int64_t until_ms = SOON;
	enum err e = ERR_OK;

	for (size_t i = 0; i < sizeof chatter; i += sizeof one - 1)
		memcpy(chatter + i, one, sizeof one - 1);
	if (!d->whole)
		e = sock_send(d->fd, promise, 8, SOON);
	while (e == ERR_OK && !atomic_load(&d->enough) && clock_ms() < until_ms)
		e = sock_send(d->fd, chatter, n, SOON);
	sock_shutdown(d->fd);
	return NULL;
}

static void expect_deadline_kept(struct fixture *f, bool whole)
{
	struct dribbler d = { .fd = f->far_fd, .whole = whole };
	struct message m = liveliness(3), got;
	int64_t until_ms = clock_ms() + 200;
	pthread_t t;

	assert_ok(thread_start(&t, dribble, &d, "dribbler"));
	assert_int_equal(talk_ask(&f->talk, &m, MSG_PEER_LIST, &got, until_ms),
			 ERR_TIMEOUT);
	assert_true(clock_ms() >= until_ms);
	atomic_store(&d.enough, true);
	sock_shutdown(f->far_fd);
	thread_join(t);
}

FIXTURE_TEST(dribbled_bytes_do_not_stretch_a_deadline)
{
	expect_deadline_kept(f, false);
}

FIXTURE_TEST(nor_do_they_renew_patience)
{
	talk_patience(&f->talk, 200);
	expect_deadline_kept(f, false);
}

FIXTURE_TEST(endless_chatter_does_not_stretch_a_deadline)
{
	expect_deadline_kept(f, true);
}

FIXTURE_TEST(nobody_reading_ends_at_the_deadline)
{
	struct message m = liveliness(3);
	int64_t until_ms = SOON;
	enum err e = ERR_OK;

	stuff(f->talk.fd);
	while (e == ERR_OK && clock_ms() < until_ms)
		e = talk_send(&f->talk, &m, clock_ms() + 50);
	assert_int_equal(e, ERR_TIMEOUT);
}

/* Of a question that is given 20 ms and gets no answer. */
static int64_t waited_ms(int64_t far_ms, bool patient)
{
	struct message m = liveliness(1), got;
	int64_t begun_ms;
	struct fixture f;

	rtt_ms = far_ms;
	open_talk(&f);
	rtt_ms = 0;
	if (patient)
		talk_patience(&f.talk, 20);
	begun_ms = clock_ms();
	assert_int_equal(
		talk_ask(&f.talk, &m, MSG_PEER_LIST, &got, begun_ms + 20),
		ERR_TIMEOUT);
	begun_ms = clock_ms() - begun_ms;
	close_talk(&f);
	return begun_ms;
}

static bool is_between(int64_t ms, int64_t least_ms, int64_t most_ms)
{
	return least_ms <= ms && ms <= most_ms;
}

/* On a busy machine it takes several tries. */
TEST(who_is_far_away_is_given_several_round_trips_more)
{
	for (int patient = 0; patient < 2; patient++) {
		EVENTUALLY(is_between(waited_ms(0, patient), 20, 300));
		EVENTUALLY(
			is_between(waited_ms(50, patient), 20 + 8 * 50, 2000));
	}
}

FIXTURE_TEST(the_end_of_the_stream_is_told)
{
	assert_ok(sock_send(f->far.fd, "\1\0\0", 3, SOON));
	sock_shutdown(f->far.fd);
	expect_refused(&f->talk, ERR_CLOSED);
}

static void *stop_waker(void *arg)
{
	waker_stop(arg);
	return NULL;
}

FIXTURE_TEST(a_stop_ends_a_talk)
{
	struct message m = liveliness(3), got;
	pthread_t t;

	assert_ok(thread_start(&t, stop_waker, &f->waker, "stopper"));
	assert_int_equal(talk_ask(&f->talk, &m, MSG_PEER_LIST, &got, SOON),
			 ERR_STOPPED);
	thread_join(t);
	assert_int_equal(talk_send(&f->talk, &m, SOON), ERR_STOPPED);
}

TEST(a_stop_ends_an_open_that_hangs)
{
	struct full_listener full;
	struct waker w;
	struct talk t;
	pthread_t stopper;

	full_listener_open(&full);
	waker_init(&w);
	assert_ok(thread_start(&stopper, stop_waker, &w, "stopper"));
	assert_int_equal(talk_open(&t, NULL, &full.addr, &w, SOON),
			 ERR_STOPPED);
	thread_join(stopper);
	waker_destroy(&w);
	full_listener_close(&full);
}

TEST(an_open_that_fails_leaves_nothing_open)
{
	size_t before = fd_count();
	struct addr bound;
	struct waker w;
	struct talk t;
	int fd = listen_local(ADDR_V6, &bound);

	sock_close(fd);
	waker_init(&w);
	assert_int_equal(talk_open(&t, NULL, &bound, &w, SOON), ERR_REFUSED);
	assert_int_equal(talk_open(&t, NULL, &bound, NULL, SOON), ERR_REFUSED);
	waker_stop(&w); /* must not touch what is closed */
	assert_int_equal(talk_open(&t, NULL, &bound, &w, SOON), ERR_STOPPED);
	waker_destroy(&w);
	assert_int_equal(fd_count(), before);
}

FIXTURE_TEST(a_taken_descriptor_outlives_talk_and_waker)
{
	struct message m = liveliness(1);
	int fd;

	say(f, &m);
	say(f, &m);
	expect_heard(&f->talk, MSG_LIVELINESS);
	fd = talk_take_fd(&f->talk);
	waker_stop(&f->waker);
	/* What had come with the first message is still there. */
	expect_heard(&f->talk, MSG_LIVELINESS);
	talk_close(&f->talk);
	assert_ok(sock_send(fd, "x", 1, SOON));
	sock_close(fd);
}
