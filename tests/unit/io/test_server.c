#include "io/transport/server.h"

#include "sockets.h"

#include <errno.h>
#include <sys/resource.h>
#include <sys/wait.h>

#define CALLERS_MAX 600

struct fixture {
	struct server *server;
	struct server_config config;
	struct addr addr;
	struct rejects rejects;
	atomic_int serving;
	int callers[CALLERS_MAX]; /* their ends of the connections */
	size_t caller_count;
};

static uint64_t rejected(struct fixture *f, enum reject_reason reason)
{
	return atomic_load(&f->rejects.by[reason].count);
}

/* Sends back what comes, until the end. 'i' and 'b' say how the connection
 * wants to stand from now on, and 's' asks for a seat. */
static void echo(void *arg, struct conn *c)
{
	struct fixture *f = arg;
	char bytes[256];
	size_t got;

	atomic_fetch_add(&f->serving, 1);
	while (sock_recv(c->fd, bytes, sizeof bytes, &got, INT64_MAX) ==
	       ERR_OK) {
		if (bytes[0] == 's')
			server_seat(c);
		if ((bytes[0] == 'i' && !server_stand(c, CONN_IDLE)) ||
		    (bytes[0] == 'b' && !server_stand(c, CONN_BUSY)))
			break;
		if (sock_send(c->fd, bytes, got, SOON) != ERR_OK)
			break;
	}
	atomic_fetch_sub(&f->serving, 1);
}

static void open_at(struct fixture *f, const struct addr *where,
		    size_t connections_max, size_t per_source_max)
{
	*f = (struct fixture){ .config = { .name = "test",
					   .listen = *where,
					   .connections_max = connections_max,
					   .per_source_max = per_source_max,
					   .seats_max = 1,
					   .serve = echo,
					   .ctx = f,
					   .rejects = &f->rejects } };
	assert_ok(server_open(&f->server, &f->config, &f->addr));
	assert_ok(server_start(f->server));
}

static void open_server(struct fixture *f, size_t connections_max)
{
	struct addr where = local_addr(ADDR_V4);

	open_at(f, &where, connections_max, 0);
}

static void hang_up(struct fixture *f, int fd)
{
	for (size_t i = 0; i < f->caller_count; i++)
		if (f->callers[i] == fd)
			f->callers[i] = f->callers[--f->caller_count];
	sock_close(fd);
}

static void end(struct fixture *f)
{
	server_stop(f->server);
	EVENTUALLY(server_stats(f->server).connections == 0);
	assert_int_equal(server_stats(f->server).places, 0);
	server_join(f->server);
	assert_int_equal(atomic_load(&f->serving), 0);
	while (f->caller_count > 0)
		hang_up(f, f->callers[0]);
}

/* A caller that has not called yet. */
static int caller(struct fixture *f)
{
	int fd = -1;

	assert_true(f->caller_count < CALLERS_MAX);
	assert_ok(sock_open(&f->addr, &fd));
	f->callers[f->caller_count++] = fd;
	return fd;
}

static int dial(struct fixture *f)
{
	int fd = caller(f);

	assert_ok(sock_connect(fd, &f->addr, SOON));
	return fd;
}

static enum err try_say(int fd, char what)
{
	char c = 0;
	size_t got = 0;
	enum err e = sock_send(fd, &what, 1, SOON);

	if (e == ERR_OK)
		e = sock_recv(fd, &c, 1, &got, SOON);
	if (e == ERR_OK)
		assert_int_equal(c, what);
	return e;
}

static void say(int fd, char what)
{
	assert_ok(try_say(fd, what));
}

static void assert_echo(int fd)
{
	say(fd, 'e');
}

/* A caller that stands like this: silent 'e', idle 'i', busy 'b'. */
static int dial_as(struct fixture *f, char standing)
{
	int fd = dial(f);

	say(fd, standing);
	return fd;
}

/* Reset or closed, as the kernel likes. */
static void assert_hung_up(int fd)
{
	char c;
	size_t got;
	enum err e = sock_recv(fd, &c, 1, &got, SOON);

	assert_true(e == ERR_CLOSED || e == ERR_RESET);
}

/* --- from start to end --------------------------------------------------- */

TEST(serves_callers_over_v4_and_v6)
{
	static const int families[] = { ADDR_V4, ADDR_V6 };

	for (size_t i = 0; i < COUNT_OF(families); i++) {
		struct addr where = local_addr(families[i]);
		struct fixture f;
		int a, b;

		/* Loopback has no limit of one host. */
		open_at(&f, &where, 10, 1);
		a = dial_as(&f, 'b');
		b = dial_as(&f, 'b');
		assert_int_equal(server_stats(f.server).connections, 2);
		hang_up(&f, a);
		hang_up(&f, b);
		EVENTUALLY(server_stats(f.server).connections == 0);
		assert_int_equal(server_stats(f.server).accepted, 2);
		assert_int_equal(server_stats(f.server).refused, 0);
		end(&f);
	}
}

TEST(says_why_it_cannot_listen_and_ends_without_a_start)
{
	struct server_config c = { .name = "test",
				   .listen = local_addr(ADDR_V4) };
	size_t before = fd_count();
	struct server *s, *other;

	assert_ok(server_open(&s, &c, &c.listen));
	assert_int_equal(server_open(&other, &c, &c.listen), ERR_SYSTEM);
	assert_int_equal(errno, EADDRINUSE);
	server_stop(s);
	server_join(s);
	assert_int_equal(fd_count(), before);
}

TEST(stops_while_many_are_connected_and_silent)
{
	size_t fds = fd_count(), threads = thread_count_before();
	struct fixture f;

	open_server(&f, 50);
	for (int i = 0; i < 50; i++)
		dial(&f);
	EVENTUALLY(atomic_load(&f.serving) == 50);
	server_stop(f.server);
	for (size_t i = 0; i < 50; i++)
		assert_hung_up(f.callers[i]);
	end(&f);
	assert_int_equal(fd_count(), fds);
	EVENTUALLY(thread_count() == threads);
}

/* One after the other: with one thread, it and the listener's. */
TEST(keeps_nothing_of_those_that_left)
{
	size_t threads = thread_count_before(), fds;
	struct fixture f;

	open_server(&f, 10);
	fds = fd_count();
	for (int i = 0; i < 100; i++) {
		hang_up(&f, dial_as(&f, i % 2 ? 'i' : 'b'));
		EVENTUALLY(server_stats(f.server).connections == 0);
		EVENTUALLY(others_sleep()); /* its thread is back in the pool */
	}
	assert_int_equal(fd_count(), fds);
	assert_true(thread_count() <= threads + 2);
	/* It does not wait for ever. */
	EVENTUALLY(thread_count() == threads + 1);
	dial_as(&f, 'e');
	end(&f);
	EVENTUALLY(thread_count() == threads);
}

TEST(serves_connections_we_made_also_when_it_listens_no_more)
{
	struct addr remote = local_addr(ADDR_V6);
	int full, pair[3][2];
	struct fixture f;

	open_server(&f, 1);
	full = dial_as(&f, 'b');
	for (int i = 0; i < 3; i++)
		tcp_pair(ADDR_V6, pair[i]);
	assert_ok(server_adopt(f.server, pair[0][0], &remote, echo, &f));
	assert_echo(pair[0][1]);
	assert_int_equal(server_stats(f.server).connections, 2);
	assert_int_equal(server_stats(f.server).accepted, 1);
	server_stop_listening(f.server);
	server_stop_listening(f.server);
	assert_int_equal(sock_connect(caller(&f), &f.addr, SOON), ERR_REFUSED);
	assert_echo(full);
	assert_ok(server_adopt(f.server, pair[1][0], &remote, echo, &f));
	assert_echo(pair[1][1]);
	server_stop(f.server);
	assert_int_equal(server_adopt(f.server, pair[2][0], &remote, echo, &f),
			 ERR_STOPPED);
	assert_ok(sock_send(pair[2][0], "x", 1, SOON)); /* still ours, open */
	end(&f);
	sock_close(pair[2][0]);
	for (int i = 0; i < 3; i++) {
		if (i < 2)
			assert_hung_up(pair[i][1]);
		sock_close(pair[i][1]);
	}
}

/* --- who makes way ------------------------------------------------------- */

TEST(a_seat_is_free_again_when_its_caller_has_left)
{
	struct fixture f;

	open_server(&f, 1);
	for (int round = 0; round < 3; round++) {
		int seated = dial_as(&f, 's'), other = dial_as(&f, 'b');

		assert_echo(seated); /* in the slot, it would be evicted */
		assert_int_equal(server_stats(f.server).places, 2);
		hang_up(&f, seated);
		hang_up(&f, other);
		EVENTUALLY(server_stats(f.server).connections == 0);
	}
	end(&f);
}

TEST(when_all_places_are_in_use_it_refuses)
{
	struct fixture f;
	int a, b;

	open_server(&f, 2);
	a = dial_as(&f, 'b');
	b = dial_as(&f, 'b');
	assert_hung_up(dial(&f));
	assert_int_equal(server_stats(f.server).refused, 1);
	assert_int_equal(rejected(&f, REJECT_CONNECTIONS), 1);
	assert_int_equal(rejected(&f, REJECT_EVICTED), 0);
	assert_echo(a);
	hang_up(&f, b);
	EVENTUALLY(server_stats(f.server).connections == 1);
	assert_echo(dial(&f));
	end(&f);
}

/* From now on whoever is there has had his time to speak. */
static void let_grace_pass(void)
{
	int64_t begun_ms = clock_ms();

	EVENTUALLY(clock_ms() > begun_ms + SERVER_GRACE_MS);
}

TEST(the_longest_of_the_silent_makes_way)
{
	static const char standing[] = "ibee";
	struct fixture f;
	int fd[6];

	open_server(&f, 4);
	for (size_t i = 0; i < 4; i++)
		fd[i] = dial_as(&f, standing[i]);
	let_grace_pass();
	for (size_t i = 4; i < 6; i++) {
		fd[i] = dial_as(&f, 'e');
		assert_hung_up(fd[i - 2]);
	}
	assert_echo(fd[0]);
	assert_echo(fd[1]);
	assert_echo(fd[4]);
	assert_echo(fd[5]);
	EVENTUALLY(rejected(&f, REJECT_EVICTED) == 2);
	assert_int_equal(server_stats(f.server).refused, 2);
	EVENTUALLY(server_stats(f.server).connections == 4);
	end(&f);
}

/* A silent one that had no time yet is not the first to go where most others
 * have nothing to say any more; a crowd of them is. */
TEST(who_just_came_may_stay_unless_he_is_a_crowd)
{
	unsigned in_time = 0;

	while (in_time < 2) { /* on a busy machine it takes several tries */
		bool crowd = in_time > 0, kept;
		struct fixture f;
		int64_t begun_ms;
		int fd[4];

		open_server(&f, 3);
		fd[0] = dial_as(&f, 'i');
		if (!crowd)
			fd[1] = dial_as(&f, 'i');
		let_grace_pass();
		begun_ms = clock_ms();
		for (size_t i = crowd ? 1 : 2; i < 3; i++)
			fd[i] = dial_as(&f, 'e');
		kept = clock_ms() < begun_ms + SERVER_GRACE_MS;
		fd[3] = dial_as(&f, 'e');
		kept = kept &&
		       (crowd || clock_ms() < begun_ms + SERVER_GRACE_MS);
		if (kept) {
			assert_hung_up(fd[crowd ? 1 : 0]);
			assert_echo(fd[crowd ? 0 : 1]);
			assert_echo(fd[2]);
			assert_echo(fd[3]);
			in_time++;
		}
		end(&f);
	}
}

/* Told to make way for one newcomer, a thread serves the next all the same. */
TEST(then_the_longest_of_the_idle)
{
	struct fixture f;
	int early, late, busy;

	open_server(&f, 3);
	early = dial_as(&f, 'i');
	late = dial_as(&f, 'i');
	busy = dial_as(&f, 'b');
	say(early, 'b'); /* and so it is the one that became idle last */
	say(early, 'i');
	dial_as(&f, 'i');
	assert_hung_up(late);
	assert_echo(early);
	for (int i = 0; i < 20; i++)
		assert_echo(dial_as(&f, 'i'));
	assert_hung_up(early);
	assert_echo(busy);
	EVENTUALLY(rejected(&f, REJECT_EVICTED) == 21);
	end(&f);
}

/* As strangers do who want to shut the door. */
TEST(a_crowd_of_the_silent_never_shuts_the_door)
{
	size_t threads = thread_count_before(), fds = fd_count(), most = 0;
	struct fixture f;
	int friend;

	open_server(&f, 8);
	friend = dial_as(&f, 'b');
	for (int i = 1; i <= 500; i++) {
		size_t more = thread_count() - threads;

		dial(&f);
		most = more > most ? more : most;
		/* 8 places, and 4 that are leaving */
		assert_in_range(server_stats(f.server).connections, 1, 8 + 4);
		if (i % 50 == 0)
			hang_up(&f, dial_as(&f, 'e'));
	}
	assert_echo(friend);
	/* 8 places, the listener, those that leave, one that is not joined,
	 * and one of a sanitizer */
	assert_in_range(most, 1, 8 + 1 + 5 + 1 + 1);
	assert_int_equal(rejected(&f, REJECT_CONNECTIONS), 0);
	end(&f);
	assert_int_equal(fd_count(), fds);
}

/* An address of this machine that others reach it at, if it has one. */
static bool own_address(struct addr *own)
{
	struct addr far = { .family = ADDR_V4,
			    .port = 9,
			    .ip = { 192, 0, 2, 1 } };

	*own = (struct addr){ 0 };
	return sock_local_toward(&far, own) == ERR_OK && !addr_is_loopback(own);
}

TEST(one_host_off_loopback_gets_so_many_places)
{
	struct fixture f;
	struct addr own;
	int a, b, c;

	if (!own_address(&own))
		skip();
	open_at(&f, &own, 10, 2);
	a = dial_as(&f, 'b');
	b = dial_as(&f, 'b');
	assert_hung_up(dial(&f));
	assert_int_equal(rejected(&f, REJECT_SOURCE), 1);
	say(b, 'i'); /* has nothing to do with us any more: it makes way */
	c = dial(&f);
	if (try_say(c, 'b') != ERR_OK) { /* but not at once */
		let_grace_pass();
		dial_as(&f, 'b');
	}
	assert_hung_up(b);
	assert_echo(a);
	EVENTUALLY(rejected(&f, REJECT_EVICTED) == 1);
	end(&f);
}

/* Four are there when the limits become 2, and one more comes. */
TEST(lower_limits_send_nobody_away_at_once)
{
	struct addr where = local_addr(ADDR_V4);

	for (unsigned per_source = 0; per_source < 2; per_source++) {
		struct fixture f;

		if (per_source && !own_address(&where))
			return;
		open_at(&f, &where, 10, 0);
		for (int i = 0; i < 4; i++)
			dial_as(&f, 'i');
		let_grace_pass();
		server_limit(f.server, per_source ? 10 : 2, per_source ? 2 : 0);
		dial_as(&f, 'i');
		assert_hung_up(f.callers[0]);
		for (size_t i = 1; i < 5; i++)
			assert_echo(f.callers[i]);
		end(&f);
	}
}

/* --- without descriptors or threads -------------------------------------- */

/* No new descriptor can be had until that limit is back. */
static struct rlimit use_up_descriptors(void)
{
	struct rlimit before, none;
	int next = dup(0);

	assert_true(next >= 0);
	getrlimit(RLIMIT_NOFILE, &before);
	none = before;
	none.rlim_cur = (rlim_t)next;
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
	close(next);
	return before;
}

static int64_t cpu_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
	return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* For a while. A moment that the machine stood still may count as work. */
static bool is_calm(void)
{
	int64_t wall_ms = clock_ms(), busy_ms = cpu_ms();

	nanosleep(&(struct timespec){ 0, 200000000 }, NULL);
	return cpu_ms() - busy_ms < (clock_ms() - wall_ms) / 2;
}

/* A busy one holds the descriptor that a waiting accept may have set aside;
 * from then on the server sheds. */
TEST(without_descriptors_it_sheds_and_does_not_spin)
{
	struct fixture f;
	int fd[10], first, later;
	struct rlimit before;

	open_server(&f, 100);
	first = caller(&f);
	later = caller(&f);
	for (size_t i = 0; i < COUNT_OF(fd); i++)
		fd[i] = caller(&f);
	before = use_up_descriptors();
	assert_ok(sock_connect(first, &f.addr, SOON));
	(void)!try_say(first, 'b');
	for (size_t i = 0; i < COUNT_OF(fd); i++) {
		assert_ok(sock_connect(fd[i], &f.addr, SOON));
		assert_hung_up(fd[i]);
		sock_shutdown(fd[i]);
	}
	assert_true(server_stats(f.server).refused >= COUNT_OF(fd));
	assert_true(rejected(&f, REJECT_DESCRIPTORS) >= COUNT_OF(fd));
	EVENTUALLY(is_calm());
	setrlimit(RLIMIT_NOFILE, &before);
	EVENTUALLY(server_stats(f.server).connections <= 1);
	assert_ok(sock_connect(later, &f.addr, SOON));
	assert_echo(later);
	end(&f);
}

/* The first newcomer gets the descriptor that a waiting accept may have set
 * aside, the others those of the silent, the oldest first. */
TEST(the_silent_give_up_their_descriptors)
{
	struct fixture f;
	int fd[4], next[3];
	struct rlimit before;

	open_server(&f, 100);
	for (size_t i = 0; i < COUNT_OF(fd); i++)
		fd[i] = dial_as(&f, 'e');
	for (size_t i = 0; i < COUNT_OF(next); i++)
		next[i] = caller(&f);
	before = use_up_descriptors();
	for (size_t i = 0; i < COUNT_OF(next); i++) {
		assert_ok(sock_connect(next[i], &f.addr, SOON));
		say(next[i], 'b');
	}
	setrlimit(RLIMIT_NOFILE, &before);
	assert_hung_up(fd[0]);
	assert_hung_up(fd[1]);
	assert_echo(fd[3]);
	assert_in_range(rejected(&f, REJECT_EVICTED), 2, 3);
	assert_int_equal(rejected(&f, REJECT_DESCRIPTORS), 0);
	end(&f);
}

/* In a process of its own, whose user gets no thread more. */
static void serve_without_threads(void)
{
	struct rlimit one = { 1, 1 };
	struct fixture f;

	if (geteuid() == 0 && setresuid(65534, 65534, 65534) != 0)
		_exit(77);
	open_server(&f, 10);
	if (setrlimit(RLIMIT_NPROC, &one) != 0)
		_exit(77);
	for (int i = 0; i < 5; i++)
		assert_hung_up(dial(&f));
	if (server_stats(f.server).refused != 5 ||
	    rejected(&f, REJECT_THREADS) != 5 ||
	    server_stats(f.server).accepted != 0)
		_exit(1);
	end(&f);
	_exit(0);
}

TEST(without_a_thread_only_that_caller_is_lost)
{
	int status = 0;
	pid_t pid = fork();

	if (pid == 0)
		serve_without_threads();
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFEXITED(status));
	if (WEXITSTATUS(status) == 77)
		skip();
	assert_int_equal(WEXITSTATUS(status), 0);
}
