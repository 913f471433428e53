#include "io/net/sock.h"

#include "sockets.h"

#include "io/transport/link.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <signal.h>
#include <sys/time.h>

#ifdef __GLIBC__
#include <linux/tcp.h>
#else
#include <netinet/tcp.h>
#endif

static const int families[] = { ADDR_V4, ADDR_V6 };

static void expect_passes(int from, int to, const char *text)
{
	char got[8] = "";
	size_t n = 0;

	assert_ok(sock_send(from, text, strlen(text), SOON));
	assert_ok(sock_recv(to, got, sizeof got, &n, INT64_MAX));
	assert_string_equal(got, text);
}

static void expect_ready_for_use(int fd)
{
	int on = 0;
	socklen_t len = sizeof on;

	getsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, &len);
	assert_true(on);
	assert_true(fcntl(fd, F_GETFD) & FD_CLOEXEC);
	assert_false(fcntl(fd, F_GETFL) & O_NONBLOCK);
}

TEST(connects_two_ends_that_know_each_other_over_v4_and_v6)
{
	for (size_t i = 0; i < COUNT_OF(families); i++) {
		struct addr want = local_addr(families[i]), bound, remote, own;
		int listener = listen_local(families[i], &bound), fd[2];

		assert_true(addr_same_host(&bound, &want));
		assert_int_not_equal(bound.port, 0);
		assert_ok(sock_open(&bound, &fd[0]));
		assert_ok(sock_connect(fd[0], &bound, SOON));
		assert_ok(sock_accept(listener, &fd[1], &remote));
		assert_true(addr_same_host(&remote, &want));
		assert_int_not_equal(remote.port, bound.port);
		assert_ok(sock_local_toward(&bound, &own));
		assert_true(addr_same_host(&own, &want));
		assert_int_equal(own.port, 0);
		expect_ready_for_use(fd[0]);
		expect_ready_for_use(fd[1]);
		expect_passes(fd[0], fd[1], "ping");
		expect_passes(fd[1], fd[0], "pong");
		close_pair(fd);
		sock_close(listener);
		/* Nobody listens there any more. */
		assert_ok(sock_open(&bound, &fd[0]));
		assert_int_equal(sock_connect(fd[0], &bound, SOON),
				 ERR_REFUSED);
		sock_close(fd[0]);
	}
}

TEST(names_the_reason_why_it_cannot_listen)
{
	struct addr bound, other, far;
	int listener = listen_local(ADDR_V4, &bound), fd = -7;

	assert_int_equal(sock_listen(&bound, &fd, &other), ERR_SYSTEM);
	assert_int_equal(errno, EADDRINUSE);
	assert_true(addr_parse("192.0.2.1:80", 12, &far));
	assert_int_equal(sock_listen(&far, &fd, &other), ERR_SYSTEM);
	assert_int_equal(errno, EADDRNOTAVAIL);
	assert_int_equal(fd, -7);
	sock_close(listener);
}

static bool listens_on_both_wildcards(void)
{
	struct addr four = { .family = ADDR_V4 }, six = { .family = ADDR_V6 };
	struct addr bound, same;
	int a = -1, b = -1;
	enum err e;

	assert_ok(sock_listen(&six, &a, &bound));
	four.port = bound.port;
	e = sock_listen(&four, &b, &same);
	sock_close(a);
	if (e != ERR_OK)
		return false;
	assert_int_equal(same.port, bound.port);
	sock_close(b);
	return true;
}

/* Another process may use the IPv4 port that the kernel chooses for IPv6. */
TEST(v4_and_v6_wildcards_share_a_port)
{
	EVENTUALLY(listens_on_both_wildcards());
}

TEST(does_not_connect_to_itself)
{
	struct addr own;
	int fd = listen_local(ADDR_V4, &own);
	struct sockaddr_in name = { .sin_family = AF_INET,
				    .sin_port = htons(own.port) };

	sock_close(fd);
	name.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	assert_ok(sock_open(&own, &fd));
	assert_int_equal(bind(fd, (struct sockaddr *)&name, sizeof name), 0);
	assert_int_equal(sock_connect(fd, &own, SOON), ERR_REFUSED);
	sock_close(fd);
}

TEST(tells_an_end_from_a_reset)
{
	struct linger hard = { 1, 0 };
	int fd[2];

	tcp_pair(ADDR_V4, fd);
	sock_close(fd[1]);
	assert_int_equal(recv_byte(fd[0], SOON), ERR_CLOSED);
	sock_close(fd[0]);
	tcp_pair(ADDR_V4, fd);
	setsockopt(fd[1], SOL_SOCKET, SO_LINGER, &hard, sizeof hard);
	sock_close(fd[1]);
	assert_int_equal(recv_byte(fd[0], INT64_MAX), ERR_RESET);
	sock_close(fd[0]);
}

/* --- what the network says --------------------------------------------- */

static int at_once, later; /* errors of the next connection; 0: none */

int __wrap_connect(int fd, const struct sockaddr *to, socklen_t len);
int __real_connect(int fd, const struct sockaddr *to, socklen_t len);
int __wrap_getsockopt(int fd, int level, int option, void *value,
		      socklen_t *len);
int __real_getsockopt(int fd, int level, int option, void *value,
		      socklen_t *len);

static const struct tcp_info *kernel_says;

int __wrap_connect(int fd, const struct sockaddr *to, socklen_t len)
{
	if (at_once == 0)
		return __real_connect(fd, to, len);
	errno = at_once;
	return -1;
}

int __wrap_getsockopt(int fd, int level, int option, void *value,
		      socklen_t *len)
{
	int result = __real_getsockopt(fd, level, option, value, len);

	if (level == IPPROTO_TCP && option == TCP_INFO && kernel_says != NULL)
		memcpy(value, kernel_says, sizeof *kernel_says);
	if (level == SOL_SOCKET && option == SO_ERROR && later != 0)
		memcpy(value, &later, sizeof later);
	return result;
}

/* The same error tells of us when the kernel did not even try, and of the
 * other side when somebody on the way answered. */
TEST(tells_what_the_network_said_from_what_is_wrong_here)
{
	static const struct {
		int error;
		enum err when_at_once, when_later;
	} rows[] = {
		{ EHOSTUNREACH, ERR_NO_ROUTE, ERR_UNREACHED },
		{ ENETUNREACH, ERR_NO_ROUTE, ERR_UNREACHED },
		{ EACCES, ERR_SYSTEM, ERR_UNREACHED },
		{ EPROTO, ERR_SYSTEM, ERR_UNREACHED },
		{ ECONNREFUSED, ERR_REFUSED, ERR_REFUSED },
		{ ECONNRESET, ERR_SYSTEM, ERR_RESET },
		{ ETIMEDOUT, ERR_SYSTEM, ERR_TIMEOUT },
		{ ENOBUFS, ERR_SYSTEM, ERR_SYSTEM },
	};
	struct addr to;
	int listener = listen_local(ADDR_V4, &to), fd;

	for (size_t i = 0; i < 2 * COUNT_OF(rows); i++) {
		bool now = i % 2 == 0;

		assert_ok(sock_open(&to, &fd));
		at_once = now ? rows[i / 2].error : 0;
		later = now ? 0 : rows[i / 2].error;
		assert_int_equal(sock_connect(fd, &to, SOON),
				 now ? rows[i / 2].when_at_once
				     : rows[i / 2].when_later);
		assert_int_equal(errno, rows[i / 2].error);
		at_once = later = 0;
		sock_close(fd);
	}
	sock_close(listener);
}

/* --- deadlines --------------------------------------------------------- */

TEST(a_recv_ends_at_its_deadline_but_looks_first)
{
	static const int64_t past[] = { 0, INT64_MIN };
	int fd[2];

	tcp_pair(ADDR_V4, fd);
	for (size_t i = 0; i < COUNT_OF(past); i++)
		assert_int_equal(recv_byte(fd[0], past[i]), ERR_TIMEOUT);
	assert_ok(sock_send(fd[1], "x", 1, 0));
	EVENTUALLY(sock_has_bytes(fd[0]));
	assert_ok(recv_byte(fd[0], 0));
	close_pair(fd);
}

TEST(without_a_deadline_patience_ends_a_recv)
{
	int64_t start_ms = clock_ms();
	int fd[2];

	tcp_pair(ADDR_V4, fd);
	assert_true(sock_patience(fd[0], 50));
	assert_int_equal(recv_byte(fd[0], INT64_MAX), ERR_TIMEOUT);
	assert_true(clock_ms() >= start_ms + 49);
	assert_false(sock_patience(-1, 50));
	close_pair(fd);
}

struct sipper {
	int fd;
	atomic_bool enough;
};

/* Reads a little again and again, so that there is always some room. Gives up
 * after a long time, which ends the send in another way. */
static void *sip(void *arg)
{
	struct sipper *s = arg;
	char mouthful[4096];
	int64_t until_ms = SOON;
	size_t got;

	while (!atomic_load(&s->enough) && clock_ms() < until_ms) {
		if (sock_recv(s->fd, mouthful, sizeof mouthful, &got,
			      clock_ms() + 100) == ERR_CLOSED)
			break;
		nanosleep(&(struct timespec){ 0, 1000000 }, NULL);
	}
	sock_shutdown(s->fd);
	return NULL;
}

TEST(a_slow_reader_does_not_stretch_a_send)
{
	static char big[64 << 20]; /* more than he reads in that time */
	struct sipper s = { .enough = false };
	int64_t until_ms;
	pthread_t t;
	int fd[2];

	tcp_pair(ADDR_V4, fd);
	s.fd = fd[1];
	assert_ok(thread_start(&t, sip, &s, "sipper"));
	until_ms = clock_ms() + 300;
	assert_int_equal(sock_send(fd[0], big, sizeof big, until_ms),
			 ERR_TIMEOUT);
	assert_true(clock_ms() >= until_ms);
	atomic_store(&s.enough, true);
	thread_join(t);
	close_pair(fd);
}

TEST(sends_now_only_what_the_kernel_takes)
{
	static char junk[65536];
	struct iovec v[2] = { { junk, sizeof junk }, { junk, sizeof junk } };
	int fd[2];
	size_t sent = 0;

	tcp_pair(ADDR_V4, fd);
	assert_ok(sock_send_now(fd[0], v, 2, &sent));
	assert_true(sent > 0);
	do
		stuff(fd[0]); /* until nothing is taken, which is no error */
	while (sock_wait_writable(fd[0], clock_ms() + 20) == ERR_OK);
	signal(SIGPIPE, SIG_DFL); /* writing to the dead must not raise it */
	sock_close(fd[1]);
	assert_ok(sock_wait_writable(fd[0], SOON)); /* so that it is told */
	assert_int_equal(sock_send_now(fd[0], v, 2, &sent), ERR_RESET);
	assert_int_equal(sock_send_now(fd[0], v, 2, &sent), ERR_RESET);
	sock_close(fd[0]);
}

static void nothing(int number)
{
	(void)number;
}

/* Also in a hail of signals: without SA_RESTART each ends a system call. */
TEST(a_wait_ends_at_its_deadline_and_not_before)
{
	struct sigaction act = { .sa_handler = nothing };
	struct itimerval hail = { { 0, 1000 }, { 0, 1000 } }, calm = { 0 };
	int64_t start_ms = clock_ms();
	struct full_listener full;
	int fd[2], caller;

	full_listener_open(&full);
	tcp_pair(ADDR_V4, fd);
	assert_ok(sock_open(&full.addr, &caller));
	sigaction(SIGALRM, &act, NULL);
	setitimer(ITIMER_REAL, &hail, NULL);
	assert_int_equal(recv_byte(fd[0], start_ms + 100), ERR_TIMEOUT);
	assert_true(clock_ms() >= start_ms + 100);
	assert_int_equal(sock_connect(caller, &full.addr, start_ms + 200),
			 ERR_TIMEOUT);
	assert_true(clock_ms() >= start_ms + 200);
	setitimer(ITIMER_REAL, &calm, NULL);
	assert_true(clock_ms() < start_ms + PATIENCE_MS);
	sock_close(caller);
	close_pair(fd);
	full_listener_close(&full);
}

/* --- names ------------------------------------------------------------- */

TEST(resolves_numbers_each_address_in_one_form)
{
	static const char *const cases[][2] = {
		{ "127.0.0.1", "127.0.0.1:80" },
		{ "::1", "[::1]:80" },
		{ "::ffff:127.0.0.1", "127.0.0.1:80" },
	};
	struct addr v[SOCK_RESOLVE_MAX], want;

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		size_t n = 0;

		assert_ok(sock_resolve(cases[i][0], 80, v, &n));
		assert_int_equal(n, 1);
		assert_true(
			addr_parse(cases[i][1], strlen(cases[i][1]), &want));
		assert_true(addr_equal(&v[0], &want));
	}
}

TEST(says_when_a_name_means_nothing)
{
	struct addr v[SOCK_RESOLVE_MAX];
	char label[71] = "";
	size_t n = 42;

	memset(label, 'a', sizeof label - 1); /* no label is that long */
	assert_int_equal(sock_resolve(label, 80, v, &n), ERR_NOT_FOUND);
	assert_int_equal(sock_resolve("fe80::1%lo", 80, v, &n), ERR_NOT_FOUND);
	assert_int_equal(n, 42);
}

TEST(resolves_a_name)
{
	struct addr v[SOCK_RESOLVE_MAX];
	size_t n = 0;

	if (access("/etc/hosts", R_OK) != 0)
		skip(); /* a bare root knows no name, not even this one */
	assert_ok(sock_resolve("localhost", 80, v, &n));
	assert_true(n >= 1 && addr_is_loopback(&v[0]));
}

/* tests/rules.mk puts these in front of the real ones. */
int __wrap_getaddrinfo(const char *host, const char *service,
		       const struct addrinfo *hints, struct addrinfo **out);
int __real_getaddrinfo(const char *host, const char *service,
		       const struct addrinfo *hints, struct addrinfo **out);
void __wrap_freeaddrinfo(struct addrinfo *list);
void __real_freeaddrinfo(struct addrinfo *list);

/* "many" has twelve IPv6 and then twelve IPv4 addresses. Each comes twice. */
static struct addrinfo answers[48];
static union {
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
} names[48];
static bool freed;

int __wrap_getaddrinfo(const char *host, const char *service,
		       const struct addrinfo *hints, struct addrinfo **out)
{
	if (strcmp(host, "many") != 0)
		return __real_getaddrinfo(host, service, hints, out);
	for (size_t i = 0; i < COUNT_OF(answers); i++) {
		uint16_t port = htons((uint16_t)atoi(service));
		uint8_t nth = (uint8_t)(i % 24 / 2 + 1);

		if (i < 24)
			names[i].v6 = (struct sockaddr_in6){
				AF_INET6, port,
				.sin6_addr.s6_addr = { 0xfd, 0, 0, nth }
			};
		else
			names[i].v4 = (struct sockaddr_in){
				AF_INET, port,
				.sin_addr.s_addr = htonl(0x0a000000u + nth)
			};
		answers[i] = (struct addrinfo){
			.ai_addr = (struct sockaddr *)&names[i],
			.ai_addrlen = sizeof names[i],
			.ai_next = i + 1 < COUNT_OF(answers) ? &answers[i + 1]
							     : NULL
		};
	}
	freed = false;
	*out = answers;
	return 0;
}

void __wrap_freeaddrinfo(struct addrinfo *list)
{
	if (list == answers)
		freed = true;
	else
		__real_freeaddrinfo(list);
}

TEST(of_a_name_with_many_addresses_it_takes_eight_of_each_family)
{
	struct addr *v = calloc(SOCK_RESOLVE_MAX, sizeof *v);
	size_t n = 0;

	assert_non_null(v);
	assert_ok(sock_resolve("many", 80, v, &n));
	assert_int_equal(n, 16);
	for (size_t i = 0; i < n; i++) {
		assert_int_equal(v[i].family, i < 8 ? ADDR_V6 : ADDR_V4);
		assert_int_equal(v[i].ip[3], i % 8 + 1);
		assert_int_equal(v[i].port, 80);
	}
	assert_true(freed);
	free(v);
}

TEST(closing_nothing_is_fine)
{
	sock_close(-1);
	assert_false(sock_has_bytes(-1));
}

TEST(a_path_is_blocked_only_after_a_time_without_progress)
{
	static struct tcp_info info = { .tcpi_unacked = 9,
					.tcpi_retransmits = 3,
					.tcpi_snd_mss = 1200 };
	struct path_watch w = { 0 };

	kernel_says = &info;
	assert_false(path_is_blocked(-1, &w, 1000, 4000));
	info.tcpi_bytes_acked++;
	assert_false(path_is_blocked(-1, &w, 6000, 4000));
	assert_true(path_is_blocked(-1, &w, 11000, 4000));
	kernel_says = NULL;
}

TEST(a_delay_is_unseen_if_the_kernels_round_trip_does_not_explain_it)
{
	static const struct {
		uint32_t rtt_ms, delay_ms, unseen_ms;
	} rows[] = {
		{ 0, 59, 0 }, { 0, 80, 80 }, { 60, 310, 310 }, { 300, 650, 0 }
	};
	static struct tcp_info info;

	kernel_says = &info;
	for (size_t i = 0; i < COUNT_OF(rows); i++) {
		info.tcpi_rtt = rows[i].rtt_ms * 1000;
		info.tcpi_last_data_recv = 5000; /* this process has stalled */
		info.tcpi_last_data_sent = 5000 + rows[i].delay_ms;
		assert_int_equal(sock_unseen_ms(-1), rows[i].unseen_ms);
	}
	info.tcpi_last_data_sent = 0; /* no reply yet */
	assert_int_equal(sock_unseen_ms(-1), 0);
	kernel_says = NULL;
}

TEST(an_old_kernel_shows_progress_in_bytes)
{
	static const struct tcp_info info = { .tcpi_bytes_acked = 7,
					      .tcpi_bytes_received = 9 };

	kernel_says = &info;
	assert_int_equal(sock_flow(-1).delivered, 7);
	assert_int_equal(sock_flow(-1).received, 9);
	kernel_says = NULL;
}

/* Returns for how many seconds a new silence is extended. The kernel reports
 * `first` at the timeout, and `rest` from then on. */
static int extension(struct link *l, bool receiving, struct tcp_info first,
		     struct tcp_info rest)
{
	static struct tcp_info info;
	static uint32_t round;
	int64_t s = 0, start_ms = ++round * INT64_C(200000);

	first.tcpi_data_segs_in = rest.tcpi_data_segs_in = round;
	kernel_says = &info;
	for (info = first; s < 99; s++, info = rest)
		if (!link_extend_timeout(l, receiving, start_ms + s * 1000,
					 15000))
			break;
	kernel_says = NULL;
	return (int)s;
}

TEST(only_a_keyed_link_on_a_full_line_may_be_silent_for_longer)
{
	static struct link l = { .fd = -1 };
	struct tcp_info prompt = { .tcpi_rtt = 1500000 };
	struct tcp_info late = prompt, lost = prompt, gone, distant = prompt;

	late.tcpi_last_data_sent = 4000;
	lost.tcpi_unacked = 1;
	lost.tcpi_last_ack_recv = 15000;
	gone = lost;
	gone.tcpi_last_ack_recv = 25000;
	distant.tcpi_min_rtt = distant.tcpi_rtt;
	assert_int_equal(extension(&l, true, late, late), 0);
	l.channel.kind = 1;
	assert_int_equal(extension(&l, true, prompt, prompt), 45);
	assert_int_equal(extension(&l, false, late, late), 45);
	assert_int_equal(extension(&l, false, late, lost), 45);
	assert_int_equal(extension(&l, false, late, prompt), 6);
	assert_int_equal(extension(&l, false, prompt, prompt), 0); /* frozen */
	assert_int_equal(extension(&l, false, lost, gone), 1);     /* dead */
	assert_int_equal(extension(&l, false, lost, late), 45);
	assert_int_equal(extension(&l, true, lost, gone), 1);
	assert_int_equal(extension(&l, true, distant, distant), 0);
}
