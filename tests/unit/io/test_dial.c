/* The limit of a dial, which ends it whatever its timeouts have grown to. */
#include "io/transport/dial.h"

#include "sockets.h"

#define LIMIT_MS 50

/* Dials `to` with a long timeout, and checks that the limit ends the dial and
 * leaves the waker usable. With `pass`, the dial begins with a handshake. */
static void expect_cut_short(const struct addr *to,
			     const struct member_key *pass)
{
	struct greeting g = { .role = CHANNEL_TO_PEER, .pass = pass };
	struct message reply;
	struct waker w;
	struct dialing d = { &g, to, &w, PATIENCE_MS, .reply = &reply };
	struct talk t;

	waker_init(&w);
	d.limit_ms = clock_ms() + LIMIT_MS;
	assert_int_equal(dial_open(&t, &d), ERR_TIMEOUT);
	assert_compare(clock_ms(), <, d.limit_ms + PATIENCE_MS / 2);
	assert_true(d.cut_short);
	assert_false(d.answering);
	assert_false(waker_stopped(&w));
	waker_destroy(&w);
}

TEST(the_limit_ends_a_connect)
{
	struct full_listener full;

	full_listener_open(&full);
	expect_cut_short(&full.addr, NULL);
	full_listener_close(&full);
}

TEST(the_limit_ends_the_wait_for_the_handshake_and_the_first_reply)
{
	struct addr silent;
	int listener = listen_local(ADDR_V4, &silent);

	expect_cut_short(&silent, &(struct member_key){ 0 });
	expect_cut_short(&silent, NULL);
	sock_close(listener);
}

TEST(a_failure_before_the_limit_is_a_verdict)
{
	struct greeting plain = { .role = CHANNEL_TO_PEER };
	struct addr closed;
	struct waker w;
	struct dialing d = { &plain, &closed, &w, PATIENCE_MS,
			     .limit_ms = SOON };
	struct talk t;

	sock_close(listen_local(ADDR_V4, &closed));
	waker_init(&w);
	assert_int_equal(dial_open(&t, &d), ERR_REFUSED);
	assert_false(d.cut_short);
	waker_destroy(&w);
}

TEST(the_limit_ends_a_pause_between_attempts)
{
	struct waker w;

	waker_init(&w);
	w.limit_ms = clock_ms() + LIMIT_MS;
	assert_int_equal(waker_sleep(&w, SOON), ERR_STOPPED);
	assert_compare(clock_ms(), <, w.limit_ms + PATIENCE_MS / 2);
	waker_destroy(&w);
}
