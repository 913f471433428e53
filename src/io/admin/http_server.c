#include "io/admin/http_server.h"

#include "io/admin/http_exchange.h"
#include "io/net/sock.h"
#include "io/os/clock.h"
#include "io/os/thread.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

/* Limits on plain connections, which have neither a task nor keep-alive. At the
 * limit, a new connection evicts the oldest. API clients connect in bursts, so
 * with the API the limit is higher, and no connection is evicted during its
 * first API_GRACE_MS. */
#define PLAIN_MAX 64
#define API_PLAIN_MAX 256
#define API_GRACE_MS 5000
#define CLIENTS_MAX (2 * API_PLAIN_MAX + HTTP_TASKS_MAX + HTTP_KEPT_MAX)

#define IDLE_S 5U
/* Idle timeout of a keep-alive connection whose client may be waiting for it to
 * close. The value is unusual so that it does not coincide with a periodic
 * request. */
#define UNUSED_S 7U
#define ACCEPT_BURST 16
#define ACCEPT_PAUSE_MS 50
#define HANG_UPS 64 /* The most hang-up events that one epoll_wait returns. */
#define DRAIN_MS 300
#define DRAIN_STEP_MS 10
/* Runs of libmicrohttpd at shutdown: one each to resume a connection, and to
 * send the headers, the body and its end. */
#define FLUSH_RUNS 4
/* libmicrohttpd's memory limit for each connection; pages are touched only as
 * needed. It is large because a browser sends all cookies of the host, and the
 * library stores them twice. */
constexpr size_t MEMORY_BYTES = 128 * 1024;

struct client {
	struct http_exchange exchange;
	size_t index;
	int fd;
	int64_t since_us;
};

struct http_server {
	struct MHD_Daemon *daemon;
	struct http_pages pages;
	pthread_t thread;
	int listener, stop_fd, epoll_fd;
	/* An epoll set that reports hang-ups of event streams, because
	 * libmicrohttpd does not watch suspended connections. */
	int streams_fd;
	/* When accepting resumes after a pause, and when api->step is next
	 * due. */
	int64_t accept_ms, step_ms;
	struct http_kept kept;
	size_t count;
	struct client *clients[CLIENTS_MAX];
};

/* Keeps HTTP_BULKS_MAX after the body of `grown` has grown. Of the bulks that
 * are still arriving, it discards those that have paused longest, so that
 * stalled clients keep nobody out. */
static void limit_bulks(struct http_server *s, struct http_exchange *grown)
{
	while (grown->bulk_bytes > 0) {
		struct http_exchange *slowest = grown;
		size_t bytes = 0;

		for (size_t i = 0; i < s->count; i++) {
			struct http_exchange *x = &s->clients[i]->exchange;

			bytes += x->bulk_bytes;
			if (x->bulk_bytes > 0 && x->answer.task == nullptr &&
			    x->piece_us < slowest->piece_us)
				slowest = x;
		}
		grown->request.crowded = bytes > HTTP_BULKS_MAX / 2;
		if (bytes <= HTTP_BULKS_MAX)
			return;
		http_exchange_discard_body(slowest);
	}
}

static enum MHD_Result answer_request(struct http_server *s, struct client *c)
{
	struct epoll_event hang_up = { EPOLLRDHUP | EPOLLET, { .ptr = c } };
	enum MHD_Result result;

	c->exchange.request.fd = c->fd;
	result = http_exchange_answer(&c->exchange);
	/* Watch an event stream for a hang-up. If epoll_ctl fails, the next
	 * heartbeat still notices a closed stream. */
	if (c->exchange.answer.stream)
		(void)epoll_ctl(s->streams_fd, EPOLL_CTL_ADD, c->fd, &hang_up);
	return result;
}

static struct client *client_of(struct MHD_Connection *connection)
{
	return mhd
		.get_connection_info(connection,
				     MHD_CONNECTION_INFO_SOCKET_CONTEXT)
		->socket_context;
}

/* libmicrohttpd calls this with the request's URI before unescaping it, while a
 * %00 in the path can still be detected. */
static void *on_raw_uri(void *ctx, const char *target,
			struct MHD_Connection *connection)
{
	struct client *c = client_of(connection);

	(void)ctx;
	if (c != nullptr && target != nullptr)
		c->exchange.has_nul = memmem(target, strcspn(target, "?"),
					     "%00", 3) != nullptr;
	return nullptr;
}

/* libmicrohttpd calls this for the headers, for each piece of the body, and at
 * the end of the request. As a rule, even a refusal is sent only at the end,
 * because a client that is still sending might not see it. */
static enum MHD_Result on_request(void *ctx, struct MHD_Connection *connection,
				  const char *path, const char *method,
				  const char *version, const char *piece,
				  size_t *piece_size, void **state)
{
	struct client *c = client_of(connection);

	(void)version;
	if (c == nullptr)
		return MHD_NO;
	if (*state == nullptr && c->exchange.keep_alive)
		mhd.set_connection_option(
			connection, MHD_CONNECTION_OPTION_TIMEOUT, IDLE_S);
	if (*state == nullptr) {
		*state = c;
		http_exchange_begin(&c->exchange, method, path);
		if (!http_exchange_skip_body(&c->exchange))
			return MHD_YES;
	}
	if (*piece_size == 0)
		return answer_request(ctx, c);
	http_exchange_append_body(&c->exchange, piece, *piece_size);
	limit_bulks(ctx, &c->exchange);
	*piece_size = 0;
	/* Refusing an endless bulk leaves a trace, and ends its connection. */
	if (c->exchange.request.body_limit == HTTP_BULK_MAX &&
	    c->exchange.request.body_bytes > HTTP_DRAINED_MAX)
		return answer_request(ctx, c);
	return MHD_YES;
}

/* Ends a request, and prepares a keep-alive connection for the next one. If the
 * client is known to reuse the connection, it gets no idle timeout, which could
 * coincide with its next call; TCP keepalive detects a machine that is gone. */
static void on_request_completed(void *ctx, struct MHD_Connection *connection,
				 void **state,
				 enum MHD_RequestTerminationCode code)
{
	struct client *c = *state;
	bool failed = code != MHD_REQUEST_TERMINATED_COMPLETED_OK;

	(void)ctx;
	if (c == nullptr)
		return;
	http_exchange_end_list(&c->exchange, failed);
	if (failed || !c->exchange.keep_alive)
		return;
	http_exchange_finish(&c->exchange);
	mhd.set_connection_option(connection, MHD_CONNECTION_OPTION_TIMEOUT,
				  c->exchange.reuses ? 0U : UNUSED_S);
	(void)setsockopt(c->fd, SOL_SOCKET, SO_KEEPALIVE, &(int){ 1 },
			 sizeof(int));
}

static struct client *add_client(struct http_server *s,
				 struct MHD_Connection *connection)
{
	struct client *c =
		s->count < CLIENTS_MAX ? calloc(1, sizeof *c) : nullptr;

	if (c == nullptr)
		return nullptr;
	c->exchange.kept = &s->kept;
	c->exchange.pages = &s->pages;
	c->exchange.connection = connection;
	c->fd = mhd.get_connection_info(connection,
					MHD_CONNECTION_INFO_CONNECTION_FD)
			->connect_fd;
	c->since_us = clock_us();
	c->index = s->count++;
	s->clients[c->index] = c;
	return c;
}

static void on_connection(void *ctx, struct MHD_Connection *connection,
			  void **own, enum MHD_ConnectionNotificationCode code)
{
	struct http_server *s = ctx;
	struct client *c = *own;

	if (code == MHD_CONNECTION_NOTIFY_STARTED) {
		*own = add_client(s, connection);
	} else if (c != nullptr) {
		s->clients[c->index] = s->clients[--s->count];
		s->clients[c->index]->index = c->index;
		if (c->exchange.answer.stream)
			(void)epoll_ctl(s->streams_fd, EPOLL_CTL_DEL, c->fd,
					nullptr);
		http_exchange_clear(&c->exchange);
		free(c);
	}
}

/* Returns the connection that a new one would evict; NULL if there is room. */
static struct client *find_client_to_evict(const struct http_server *s)
{
	size_t plain = 0,
	       max = s->pages.api != nullptr ? API_PLAIN_MAX : PLAIN_MAX;
	struct client *oldest = nullptr;

	for (size_t i = 0; i < s->count; i++) {
		struct client *c = s->clients[i];

		if (c->exchange.answer.task != nullptr || c->exchange.ending ||
		    c->exchange.keep_alive)
			continue;
		plain++;
		if (oldest == nullptr || c->since_us < oldest->since_us)
			oldest = c;
	}
	return plain >= max ? oldest : nullptr;
}

static bool accept_client(struct http_server *s)
{
	struct client *victim = find_client_to_evict(s);
	struct sockaddr_storage from;
	socklen_t size = sizeof from;
	bool full = victim != nullptr && s->pages.api != nullptr &&
		    (clock_us() - victim->since_us) / 1000 < API_GRACE_MS;
	int fd = full ? -1
		      : accept4(s->listener, (struct sockaddr *)&from, &size,
				SOCK_CLOEXEC | SOCK_NONBLOCK);

	if (fd < 0) {
		if (full || (errno != EAGAIN && errno != ECONNABORTED))
			s->accept_ms = clock_ms() + ACCEPT_PAUSE_MS;
		return false;
	}
	if (victim != nullptr) {
		victim->exchange.ending = true;
		sock_shutdown(victim->fd);
	}
	/* On failure, libmicrohttpd closes the file descriptor. */
	return mhd.add_connection(s->daemon, fd, (struct sockaddr *)&from,
				  size) == MHD_YES;
}

/* Ends each event stream whose connection was reset, and starts probing each
 * whose client has only half-closed. */
static void handle_hang_ups(struct http_server *s)
{
	struct epoll_event events[HANG_UPS];
	int n = epoll_wait(s->streams_fd, events, HANG_UPS, 0);

	for (int i = 0; i < n; i++) {
		struct client *c = events[i].data.ptr;

		if ((events[i].events & (EPOLLHUP | EPOLLERR)) != 0)
			c->exchange.ending = true;
		else
			c->exchange.half_closed = true;
		http_exchange_poll(&c->exchange);
	}
}

/* Runs one step of the API, and polls all suspended connections. Returns
 * whether a deferred answer is still pending. */
static bool run_api_step(struct http_server *s, bool stopping)
{
	const struct http_api *api = s->pages.api;
	bool pending = false;
	eventfd_t times;
	int wait_ms;

	(void)!eventfd_read(api->wake_fd, &times);
	wait_ms = api->step(api->ctx, stopping);
	s->step_ms = wait_ms < 0 ? INT64_MAX : clock_ms() + wait_ms;
	for (size_t i = 0; i < s->count; i++) {
		struct http_exchange *x = &s->clients[i]->exchange;

		http_exchange_poll(x);
		pending |= x->suspended && !x->answer.stream;
	}
	return pending;
}

/* Gives pending answers DRAIN_MS, then ends all requests. libmicrohttpd aborts
 * if it is stopped with a suspended connection. */
static void drain_connections(struct http_server *s)
{
	int64_t deadline_ms = clock_ms() + DRAIN_MS;

	while (run_api_step(s, true) && clock_ms() < deadline_ms)
		poll(nullptr, 0, DRAIN_STEP_MS);
	for (size_t i = 0; i < s->count; i++) {
		s->clients[i]->exchange.ending = true;
		http_exchange_poll(&s->clients[i]->exchange);
	}
	for (int i = 0; i < FLUSH_RUNS; i++)
		mhd.run(s->daemon);
	for (size_t i = 0; i < s->count; i++)
		http_exchange_end_list(&s->clients[i]->exchange, true);
}

static int poll_timeout_ms(const struct http_server *s, bool paused)
{
	int ms = paused ? clock_left(s->accept_ms) : -1;
	MHD_UNSIGNED_LONG_LONG library_ms;

	if (mhd.get_timeout(s->daemon, &library_ms) == MHD_YES)
		ms = clock_sooner(ms, (int)library_ms);
	if (s->step_ms != INT64_MAX)
		ms = clock_sooner(ms, clock_left(s->step_ms));
	return ms;
}

/* Runs one iteration of the event loop. Returns false when the server has to
 * stop. */
static bool poll_and_dispatch(struct http_server *s)
{
	enum { STOP, ACCEPT, WAKE, STREAMS, LIBRARY, COUNT };
	const struct http_api *api = s->pages.api;
	bool paused = clock_ms() < s->accept_ms;
	struct pollfd fds[COUNT] = {
		[STOP] = { s->stop_fd, POLLIN, 0 },
		[ACCEPT] = { paused ? -1 : s->listener, POLLIN, 0 },
		[WAKE] = { api != nullptr ? api->wake_fd : -1, POLLIN, 0 },
		[STREAMS] = { s->streams_fd, POLLIN, 0 },
		[LIBRARY] = { s->epoll_fd, POLLIN, 0 },
	};

	if (poll(fds, COUNT, poll_timeout_ms(s, paused)) < 0)
		poll(nullptr, 0, ACCEPT_PAUSE_MS);
	if (fds[STREAMS].revents != 0)
		handle_hang_ups(s);
	for (int i = 0; fds[ACCEPT].revents != 0 && i < ACCEPT_BURST; i++)
		if (!accept_client(s))
			break;
	if (api != nullptr &&
	    (fds[WAKE].revents != 0 || clock_ms() >= s->step_ms))
		(void)run_api_step(s, false);
	mhd.run(s->daemon);
	return fds[STOP].revents == 0;
}

static void *run_server_thread(void *arg)
{
	struct http_server *s = arg;

	while (poll_and_dispatch(s))
		;
	if (s->pages.api != nullptr)
		drain_connections(s);
	return nullptr;
}

static bool start_mhd_daemon(struct http_server *s)
{
	s->daemon = mhd.start_daemon(
		MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET |
			MHD_ALLOW_SUSPEND_RESUME,
		0, nullptr, nullptr, on_request, s,
		MHD_OPTION_NOTIFY_CONNECTION, on_connection, s,
		MHD_OPTION_CONNECTION_LIMIT, (unsigned)CLIENTS_MAX,
		MHD_OPTION_CONNECTION_TIMEOUT, IDLE_S,
		MHD_OPTION_CONNECTION_MEMORY_LIMIT, MEMORY_BYTES,
		MHD_OPTION_NOTIFY_COMPLETED, on_request_completed, s,
		MHD_OPTION_URI_LOG_CALLBACK, on_raw_uri, s, MHD_OPTION_END);
	if (s->daemon == nullptr)
		return false;
	s->epoll_fd = mhd.get_daemon_info(s->daemon, MHD_DAEMON_INFO_EPOLL_FD)
			      ->epoll_fd;
	return true;
}

static void destroy_server(struct http_server *s)
{
	int saved = errno;

	if (s->daemon != nullptr)
		mhd.stop_daemon(s->daemon);
	sock_close(s->stop_fd);
	sock_close(s->streams_fd);
	free(s);
	errno = saved;
}

struct http_server *http_server_start(int listener,
				      const struct http_pages *pages)
{
	struct http_server *s = calloc(1, sizeof *s);

	if (s == nullptr)
		return nullptr;
	s->pages = *pages;
	s->listener = listener;
	s->step_ms = INT64_MAX;
	s->stop_fd = eventfd(0, EFD_CLOEXEC);
	s->streams_fd = epoll_create1(EPOLL_CLOEXEC);
	if (s->stop_fd >= 0 && s->streams_fd >= 0 &&
	    fcntl(listener, F_SETFL, O_NONBLOCK) == 0 && start_mhd_daemon(s) &&
	    thread_start(&s->thread, run_server_thread, s, "http") == ERR_OK)
		return s;
	destroy_server(s);
	return nullptr;
}

void http_server_stop(struct http_server *s)
{
	(void)!eventfd_write(s->stop_fd, 1);
	thread_join(s->thread);
	destroy_server(s);
}
