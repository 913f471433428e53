/* The server's limits for each edge. */
#include "io/transport/server.h"

#include "sockets.h"

#define CALLERS_MAX 64
#define TRIALS (SERVER_EDGE_MAX + 2)
/* Two edges whose IDs begin alike, and so share a chain; and a full member. */
enum { SHOP = 1, NEIGHBORING_SHOP = 2, FULL_MEMBER = 0 };
/* What a caller's next byte makes the server do. */
enum { IDLE = 'i', BUSY = 'b', EXEMPT_IDLE = 'x', FILES = 'f', ECHO = 'e' };

struct fixture {
	struct server *server;
	struct addr addr;
	struct rejects rejects;
	int callers[CALLERS_MAX];
	size_t count;
};

/* While this is set, a connection that has to make way does not end. */
static atomic_bool leaves_slowly;

static bool obey(struct conn *c, char order)
{
	if (order == ECHO)
		return true;
	if (!server_count_edge(c) ||
	    (order == FILES && !server_count_files(c)) ||
	    (order == EXEMPT_IDLE && !server_exempt(c)))
		return false;
	server_seat(c);
	return server_stand(c, order == IDLE || order == EXEMPT_IDLE
				       ? CONN_IDLE
				       : CONN_BUSY);
}

/* The first byte stands in for the handshake, and says who calls. */
static void serve(void *, struct conn *c)
{
	struct talk t = { .channel.kind = 1 /* keyed */ };
	char byte;
	size_t got;

	if (sock_recv(c->fd, &byte, 1, &got, INT64_MAX) != ERR_OK)
		return;
	if (byte != FULL_MEMBER)
		t.channel.bond = (struct edge_bond){ EDGE_OTHER,
						     { { 9, (uint8_t)byte } } };
	server_greet(c, &t, SOON);
	while (sock_send(c->fd, &byte, 1, SOON) == ERR_OK &&
	       sock_recv(c->fd, &byte, 1, &got, INT64_MAX) == ERR_OK &&
	       obey(c, byte))
		continue;
	while (leaves_slowly && waker_stopped(&c->waker))
		(void)poll(nullptr, 0, 1);
}

static void open_server(struct fixture *f)
{
	struct server_config c = { .name = "test",
				   .listen = local_addr(ADDR_V4),
				   .connections_max = 2,
				   .seats_max = CALLERS_MAX,
				   .trials_max = TRIALS,
				   .serve = serve,
				   .rejects = &f->rejects };

	assert_ok(server_open(&f->server, &c, &f->addr));
	assert_ok(server_start(f->server));
}

static void close_server(struct fixture *f)
{
	leaves_slowly = false;
	server_stop(f->server);
	server_join(f->server);
	while (f->count > 0)
		sock_close(f->callers[--f->count]);
}

FIXTURE(open_server, close_server);

/* Returns whether the server has obeyed, instead of closing the connection. */
static bool says(int fd, char byte)
{
	size_t got;
	enum err e = sock_send(fd, &byte, 1, SOON);

	if (e == ERR_OK)
		e = sock_recv(fd, &byte, 1, &got, SOON);
	assert_int_not_equal(e, ERR_TIMEOUT);
	return e == ERR_OK;
}

static int greet(struct fixture *f, char who)
{
	int *fd = &f->callers[f->count++];

	assert_ok(sock_open(&f->addr, fd));
	assert_ok(sock_connect(*fd, &f->addr, SOON));
	assert_true(says(*fd, who));
	return *fd;
}

static int call(struct fixture *f, char who, char order)
{
	int fd = greet(f, who);

	assert_true(says(fd, order));
	return fd;
}

static void call_often(struct fixture *f, int times, char who, char order)
{
	while (times-- > 0)
		(void)call(f, who, order);
}

static uint64_t limited(const struct fixture *f)
{
	return f->rejects.by[REJECT_EDGE_LIMIT].count;
}

/* TCP counts a connection's idle time in ticks of up to 10 ms. */
static void let_ticks_pass(void)
{
	(void)poll(nullptr, 0, 30);
}

FIXTURE_TEST(an_edge_with_only_busy_connections_gets_no_more)
{
	call_often(f, SERVER_EDGE_MAX - 1, SHOP, BUSY);
	(void)call(f, SHOP, FILES);
	assert_int_equal(limited(f), 0);
	assert_false(says(greet(f, SHOP), BUSY));
	assert_int_equal(limited(f), 1);
	for (size_t i = 0; i < SERVER_EDGE_MAX; i++)
		assert_true(says(f->callers[i], BUSY));
	(void)call(f, NEIGHBORING_SHOP, BUSY);
}

FIXTURE_TEST(a_closed_connection_frees_its_place)
{
	call_often(f, SERVER_EDGE_MAX, SHOP, BUSY);
	sock_shutdown(f->callers[3]);
	EVENTUALLY(server_stats(f->server).connections < SERVER_EDGE_MAX);
	(void)call(f, SHOP, BUSY);
}

FIXTURE_TEST(the_longest_unused_of_that_edges_idle_calls_makes_way)
{
	int foreign = call(f, NEIGHBORING_SHOP, IDLE);
	int used = call(f, SHOP, IDLE), busy = call(f, SHOP, IDLE), unused,
	    next;

	assert_true(says(busy, BUSY));
	let_ticks_pass();
	unused = call(f, SHOP, EXEMPT_IDLE);
	let_ticks_pass();
	next = call(f, SHOP, IDLE);
	let_ticks_pass();
	assert_true(says(used, ECHO));
	call_often(f, SERVER_EDGE_MAX - 4, SHOP, BUSY);
	(void)call(f, SHOP, BUSY);
	assert_false(says(unused, ECHO));
	(void)call(f, SHOP, BUSY);
	assert_false(says(next, ECHO));
	assert_true(says(used, ECHO) && says(busy, ECHO));
	assert_true(says(foreign, ECHO));
	assert_int_equal(limited(f), 2);
}

FIXTURE_TEST(an_idle_call_makes_way_only_once)
{
	leaves_slowly = true;
	(void)call(f, SHOP, IDLE);
	call_often(f, SERVER_EDGE_MAX, SHOP, BUSY);
	assert_false(says(greet(f, SHOP), BUSY));
}

FIXTURE_TEST(an_edge_gets_two_connections_for_files)
{
	(void)call(f, SHOP, BUSY);
	call_often(f, SERVER_EDGE_FILES_MAX, SHOP, FILES);
	assert_false(says(greet(f, SHOP), FILES));
	assert_int_equal(limited(f), 1);
	(void)call(f, NEIGHBORING_SHOP, FILES);
}

FIXTURE_TEST(full_members_have_no_such_limits)
{
	call_often(f, SERVER_EDGE_MAX + 1, FULL_MEMBER, FILES);
	assert_int_equal(limited(f), 0);
}

/* A connection that has not sent a frame may be a replay, or the Accept of a
 * full member's call. */
FIXTURE_TEST(mere_handshakes_take_no_place_from_the_edges_calls)
{
	int idle = call(f, SHOP, IDLE);

	for (int i = 0; i < SERVER_EDGE_MAX; i++)
		(void)greet(f, SHOP);
	(void)call(f, SHOP, BUSY);
	assert_true(says(idle, ECHO));
	assert_int_equal(limited(f), 0);
}

FIXTURE_TEST(an_edges_handshakes_leave_trial_seats_to_others)
{
	int other, surplus = -1;

	for (int i = 0; i <= SERVER_EDGE_MAX; i++)
		surplus = greet(f, SHOP);
	(void)greet(f, SHOP);
	other = greet(f, NEIGHBORING_SHOP);
	for (int i = 0; i < 4; i++)
		(void)greet(f, SHOP);
	assert_false(says(surplus, ECHO));
	assert_true(says(other, ECHO));
	assert_true(says(f->callers[SERVER_EDGE_MAX - 1], ECHO));
}
