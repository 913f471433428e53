/* What a request to a seed shows about the distance. */
#include "io/transport/seed_talk.h"

#include "sockets.h"

#include "io/transport/dial.h"
#include "io/transport/distance.h"

#include <fcntl.h>

#define KEY "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=\n"
#define HURRIED_MS 1999
#define NO_REPLY (-1)
#define RELAY_FAR_MS 1000

/* The delays of the handshake and of the reply, as the kernel reports them. */
static int64_t delays[2];
static size_t measured;

int64_t __wrap_sock_unseen_ms(int fd);
int64_t __wrap_sock_unseen_ms(__attribute__((unused)) int fd)
{
	return delays[measured++ % 2];
}

int64_t __wrap_sock_rtt_us(int fd);
int64_t __wrap_sock_rtt_us(__attribute__((unused)) int fd)
{
	return 0;
}

static int64_t hail_end_ms; /* of the latest handshake */

enum err __real_talk_hail(struct talk *t, const struct greeting *g, size_t nth,
			  int64_t deadline_ms);
enum err __wrap_talk_hail(struct talk *t, const struct greeting *g, size_t nth,
			  int64_t deadline_ms);
enum err __wrap_talk_hail(struct talk *t, const struct greeting *g, size_t nth,
			  int64_t deadline_ms)
{
	hail_end_ms = deadline_ms + t->far_ms;
	return __real_talk_hail(t, g, nth, deadline_ms);
}

static struct addr relay_target;
static int64_t relayed_ms; /* when the latest search for a relay has ended */

/* Takes a moment, and then connects to relay_target. */
enum err __wrap_relay_search(struct talk *t, struct keys *, const struct addr *,
			     struct addr *, struct waker *w, int64_t);
enum err __wrap_relay_search(struct talk *t, struct keys *, const struct addr *,
			     struct addr *, struct waker *w, int64_t)
{
	enum err e;

	(void)poll(NULL, 0, 20);
	e = talk_open(t, NULL, &relay_target, w, SOON);
	t->far_ms = RELAY_FAR_MS;
	relayed_ms = clock_ms();
	return e;
}

static int64_t connecting_ms; /* when the latest direct connect has begun */

enum err __real_talk_open_from(struct talk *t, const struct greeting *g,
			       const struct addr *from, const struct addr *to,
			       struct waker *w, int64_t deadline_ms);
enum err __wrap_talk_open_from(struct talk *t, const struct greeting *g,
			       const struct addr *from, const struct addr *to,
			       struct waker *w, int64_t deadline_ms);
enum err __wrap_talk_open_from(struct talk *t, const struct greeting *g,
			       const struct addr *from, const struct addr *to,
			       struct waker *w, int64_t deadline_ms)
{
	connecting_ms = clock_ms();
	(void)poll(NULL, 0, 20);
	return __real_talk_open_from(t, g, from, to, w, deadline_ms);
}

struct fixture {
	char room[ROOM_MAX];
	struct greeting greeting;
	struct config_seed a, b; /* one listener stands for both */
	int listener;
	int64_t timeout_ms;
	int64_t far_ms; /* of the latest talk */
};

static void open_seeds(struct fixture *f)
{
	char path[ROOM_MAX + 8];
	struct buf why = { 0 };
	struct addr bound;
	int fd;

	room_make(f->room);
	snprintf(path, sizeof path, "%s/key", f->room);
	fd = open(path, O_CREAT | O_WRONLY, 0600);
	assert_int_equal(write(fd, KEY, strlen(KEY)), strlen(KEY));
	close(fd);
	assert_ok(keys_open(&f->greeting.keys, path, &why));
	f->greeting.role = CHANNEL_TO_SEED;
	f->listener = listen_local(ADDR_V4, &bound);
	f->a = (struct config_seed){ "a", "127.0.0.1", .port = bound.port };
	f->b = (struct config_seed){ "b", "127.0.0.1", .port = bound.port };
	f->timeout_ms = PATIENCE_MS;
}

static void close_seeds(struct fixture *f)
{
	distance_forget_replies(&f->a);
	distance_forget_replies(&f->b);
	distance_note(0);
	sock_close(f->listener);
	keys_close(f->greeting.keys);
	room_remove(f->room);
}

FIXTURE(open_seeds, close_seeds);

static void *answer(void *arg)
{
	struct fixture *f = arg;
	struct message m, reply = { .type = MSG_RELAY_REPLY };
	struct addr remote;
	struct talk t;
	int fd;

	(void)poll(&(struct pollfd){ .fd = f->listener, .events = POLLIN }, 1,
		   PATIENCE_MS);
	if (sock_accept(f->listener, &fd, &remote) != ERR_OK)
		return NULL;
	talk_accept(&t, &f->greeting, fd, NULL, FRAME_BODY_MAX);
	if (talk_recv(&t, &m, SOON) == ERR_OK) {
		message_clear(&m);
		if (delays[1] != NO_REPLY)
			talk_post(&t, &reply);
	}
	talk_close(&t);
	sock_close(fd);
	return NULL;
}

/* Returns the distance after one request. */
static int64_t ask(struct fixture *f, const struct config_seed *seed,
		   int64_t handshake_ms, int64_t reply_ms)
{
	struct message m = { .type = MSG_LIVELINESS }, reply = { 0 };
	struct addr anywhere = { 0 }, who;
	struct talk t;
	struct asker as = { &f->greeting, &anywhere, .keep = &t };
	pthread_t thread;
	enum err e;

	delays[0] = handshake_ms;
	delays[1] = reply_ms;
	measured = 0;
	assert_ok(thread_start(&thread, answer, f, "seed"));
	e = seed_talk(seed, &as, &m, MSG_RELAY_REPLY, NULL, f->timeout_ms,
		      &reply, &who);
	thread_join(thread);
	assert_int_equal(e == ERR_OK, reply_ms != NO_REPLY);
	f->far_ms = t.far_ms;
	if (e == ERR_OK)
		talk_close(&t);
	message_clear(&reply);
	return distance_ms(1);
}

FIXTURE_TEST(a_proxy_does_not_hide_the_distance)
{
	assert_int_equal(ask(f, &f->a, 1300, 650), 650);
	assert_int_equal(f->far_ms, TALK_ROUNDS * 650);
	assert_int_equal(ask(f, &f->b, 1300, 2650), 650);
}

FIXTURE_TEST(the_next_handshake_has_time_for_the_proxys_own_connect)
{
	int64_t end_ms;

	assert_int_equal(ask(f, &f->a, 1300, 650), 650);
	end_ms = clock_ms() + f->timeout_ms;
	assert_int_equal(ask(f, &f->a, 1300, 650), 650);
	assert_compare(hail_end_ms, >=, end_ms + 1300);
}

/* Returns what a direct call to the listener adds to its deadlines. */
static int64_t dial(struct fixture *f, struct addr to)
{
	struct dialing d = { &f->greeting, &to, .within_ms = PATIENCE_MS };
	struct talk t;
	pthread_t thread;
	int64_t far_ms;

	to.port = f->a.port;
	assert_ok(thread_start(&thread, answer, f, "member"));
	assert_ok(dial_open(&t, &d));
	far_ms = t.far_ms;
	talk_close(&t);
	thread_join(thread);
	return far_ms;
}

FIXTURE_TEST(a_proxy_before_the_seeds_is_before_every_other_machine)
{
	/* It does not count as loopback, but leads there. */
	struct addr elsewhere = { .family = ADDR_V4 };

	assert_int_equal(ask(f, &f->a, 1300, 650), 650);
	assert_int_equal(dial(f, elsewhere), TALK_ROUNDS * 650);
	assert_int_equal(dial(f, local_addr(ADDR_V4)), 0);
}

/* Dials through a seed, and checks the deadline of the handshake. The dial may
 * fail after that, because `answer` does not name its address. */
static void expect_timeout_from_relay(struct fixture *f, struct addr to)
{
	int64_t timeout_ms = PATIENCE_MS + RELAY_FAR_MS;
	struct dialing d = { &f->greeting, &to, .within_ms = PATIENCE_MS };
	struct talk t;
	pthread_t thread;

	f->greeting.role = CHANNEL_TO_PEER;
	relay_target = local_addr(ADDR_V4);
	relay_target.port = to.port = f->a.port;
	assert_ok(thread_start(&thread, answer, f, "member"));
	if (dial_open(&t, &d) == ERR_OK)
		talk_close(&t);
	thread_join(thread);
	assert_int_equal(d.route, ROUTE_SEED);
	assert_compare(hail_end_ms, >=, relayed_ms + timeout_ms);
	assert_compare(hail_end_ms, <=, clock_ms() + timeout_ms);
}

FIXTURE_TEST(the_search_for_a_relay_takes_no_time_from_the_handshake)
{
	static const char text[] = "[febf:1:2:3::]:4000";
	struct addr relayed;

	assert_true(addr_parse(text, strlen(text), &relayed));
	expect_timeout_from_relay(f, relayed);
	/* A direct address that fails, because the listener has only IPv4. */
	expect_timeout_from_relay(f, (struct addr){ .family = ADDR_V6 });
}

FIXTURE_TEST(a_direct_connect_and_its_handshake_share_one_timeout)
{
	(void)dial(f, local_addr(ADDR_V4));
	assert_compare(hail_end_ms, <=, connecting_ms + PATIENCE_MS);
}

FIXTURE_TEST(a_handshake_in_the_lan_has_a_short_timeout)
{
	uint8_t id[ADDR_RELAYED_BYTES] = { 1 };
	struct lan_route r = { addr_relayed(id, 4000), local_addr(ADDR_V4) };
	struct dialing d = { &f->greeting, &r.member,
			     .within_ms = PATIENCE_MS };
	int64_t began_ms = clock_ms();
	struct talk t;
	pthread_t thread;

	f->greeting.role = CHANNEL_TO_PEER;
	r.local.port = f->a.port;
	relays_note_lan(keys_relays(f->greeting.keys), r);
	relay_target = r.member; /* which cannot be dialed */
	assert_ok(thread_start(&thread, answer, f, "member"));
	assert_int_not_equal(dial_open(&t, &d), ERR_OK);
	thread_join(thread);
	assert_compare(hail_end_ms, >, began_ms);
	assert_compare(hail_end_ms, <, began_ms + PATIENCE_MS);
}

FIXTURE_TEST(a_seed_that_stalls_once_is_near)
{
	assert_int_equal(ask(f, &f->a, 1600, 0), 0);
	assert_int_equal(f->far_ms, 0);
}

FIXTURE_TEST(a_seed_that_waits_for_its_call_back_is_near)
{
	assert_int_equal(ask(f, &f->a, 0, 2000), 0);
}

FIXTURE_TEST(an_overloaded_seed_is_near_while_another_is_healthy)
{
	assert_int_equal(ask(f, &f->a, 0, 0), 0);
	for (int i = 0; i < 5; i++)
		assert_int_equal(ask(f, &f->b, 800, 800), 0);
	assert_int_equal(f->far_ms, 0);
}

FIXTURE_TEST(a_line_has_become_long_after_two_slow_requests)
{
	assert_int_equal(ask(f, &f->a, 0, 0), 0);
	assert_int_equal(ask(f, &f->a, 600, 300), 0);
	assert_int_equal(ask(f, &f->a, 600, 300), 300);
	assert_int_equal(ask(f, &f->a, 0, 0), 0);
}

FIXTURE_TEST(a_seed_that_fails_no_longer_counts)
{
	assert_int_equal(ask(f, &f->a, 1300, 650), 650);
	assert_int_equal(ask(f, &f->a, 1300, NO_REPLY), 0);
}

FIXTURE_TEST(a_hurried_request_only_refines_a_known_distance)
{
	f->timeout_ms = HURRIED_MS;
	assert_int_equal(ask(f, &f->a, 150, 150), 0);
	distance_note(100);
	assert_int_equal(ask(f, &f->a, 300, 150), 150);
}

FIXTURE_TEST(without_a_handshake_nothing_is_measured)
{
	keys_close(f->greeting.keys);
	f->greeting.keys = NULL;
	assert_int_equal(ask(f, &f->a, 2000, 2000), 0);
}
