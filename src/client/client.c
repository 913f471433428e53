#include "client/client.h"

#include "client/attach.h"
#include "client/backlog.h"
#include "client/incoming.h"
#include "io/clock.h"
#include "io/files.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/eventfd.h>

#define ASK_MS 100       /* open questions are repeated this often */
#define RETRY_FIRST_MS 5 /* between searches for a daemon, growing to */
#define RETRY_MAX_MS 250

struct client {
	struct client_options o;
	int wake_fd;
	pthread_t thread;
	bool running;
	/* Of that thread: */
	struct attach link;
	struct incoming incoming;
	bool uses_daemon;
	int64_t ask_ms;

	struct mutex mu; /* client.mu, for the rest */
	struct cond confirmed;
	struct backlog backlog;
	struct client_state state;
	bool woken; /* the thread will look at the backlog */
};

/* --- one connection --- */

static bool on_receipt(struct client *c, const struct msg_receipt *m)
{
	const struct observer *o = c->o.observer;
	bool good = true;

	for (size_t i = 0; i < m->ranges.n && good; i++) {
		mutex_lock(&c->mu);
		good = backlog_receipt(&c->backlog, m->state, &m->ranges.v[i]);
		if (m->state == RECEIPT_TAKEN)
			cond_broadcast(&c->confirmed);
		mutex_unlock(&c->mu);
		if (m->state == RECEIPT_NUMBERED && o->published != NULL)
			o->published(o->ctx, &m->ranges.v[i]);
	}
	return good;
}

/* Handles the frames that were read. False: the connection is of no more use.
 */
static bool hear(struct client *c)
{
	bool good = true, receives = c->o.options->receive;
	enum err e = ERR_OK;
	const char *why;
	struct frame f;

	while (good && (e = framed_next(&c->link.conn, &f, &why)) == ERR_OK) {
		good = (f.m.type != MSG_RECEIPT ||
			on_receipt(c, &f.m.receipt)) &&
		       (!receives || incoming_frame(&c->incoming, &f));
		message_clear(&f.m);
	}
	if (receives) {
		good &= incoming_deliver(&c->incoming);
		sub_notify(c->o.sub);
		sub_wait_room(c->o.sub);
	}
	mutex_lock(&c->mu);
	c->state.heard_ms = clock_ms();
	mutex_unlock(&c->mu);
	return good && e == ERR_NOT_FOUND;
}

/* Queues what the daemon is to hear next. Returns poll's timeout. */
static int speak(struct client *c)
{
	struct framed *conn = &c->link.conn;
	struct message doubts = { .type = MSG_HAVE };
	bool asks;

	framed_flush(conn);
	incoming_pace(&c->incoming, conn);
	if (conn->out.len > 0 || conn->deaf)
		return -1;
	mutex_lock(&c->mu);
	backlog_send(&c->backlog, &conn->out);
	c->woken = conn->out.len > 0;
	doubts.have.ranges = backlog_doubts(&c->backlog);
	mutex_unlock(&c->mu);
	asks = doubts.have.ranges.n > 0 || sub_has_holes(c->o.sub);
	if (asks && clock_ms() >= c->ask_ms) {
		if (doubts.have.ranges.n > 0)
			framed_say(conn, &doubts);
		incoming_ask(&c->incoming, conn);
		c->ask_ms = clock_ms() + ASK_MS;
	}
	return asks ? clock_left(c->ask_ms) : -1;
}

/* Until the connection or the client ends. A write that fails ends nothing: the
 * daemon's last receipts are still to be read. */
static void converse(struct client *c)
{
	struct framed *conn = &c->link.conn;
	bool good = hear(c);
	eventfd_t times;

	while (good && !conn->out.failed) {
		int wait_ms = speak(c);
		struct pollfd fds[3] = {
			{ conn->fd,
			  conn->out.len > 0 ? POLLIN | POLLOUT : POLLIN, 0 },
			{ c->wake_fd, POLLIN, 0 },
			{ c->link.stop_fd, POLLIN, 0 }
		};

		if (poll(fds, 3, conn->out.failed ? 0 : wait_ms) <= 0)
			continue;
		if (fds[2].revents != 0)
			return;
		if (fds[1].revents != 0)
			(void)!eventfd_read(c->wake_fd, &times);
		if ((fds[0].revents & ~POLLOUT) != 0)
			good = framed_fill(conn) && hear(c);
	}
}

/* --- one connection after the other --- */

static void note_connection(struct client *c)
{
	bool connected = c->link.conn.fd >= 0;

	mutex_lock(&c->mu);
	c->state = (struct client_state){ .connected = connected,
					  .port = connected ? c->link.port : 0,
					  .address = c->link.address,
					  .heard_ms = clock_ms() };
	if (!connected)
		backlog_disconnect(&c->backlog);
	mutex_unlock(&c->mu);
}

enum err client_attach(struct client *c, struct buf *why)
{
	enum err e;

	c->link.skip = c->incoming.skip;
	e = attach_daemon(&c->link, why);
	c->uses_daemon |= e == ERR_OK;
	note_connection(c);
	return e;
}

static bool use_own_member(struct client *c)
{
	int fd = c->o.own_member(c->o.ctx);

	c->uses_daemon &= fd < 0;
	c->link.skip = c->incoming.skip;
	if (fd < 0 || !attach_member(&c->link, fd))
		return false;
	note_connection(c);
	return true;
}

/* False: the client ends. */
static bool reconnect(struct client *c)
{
	struct pollfd stop = { c->link.stop_fd, POLLIN, 0 };
	int64_t give_up_ms = clock_ms() + c->o.patience_ms;
	int pause_ms = RETRY_FIRST_MS;

	while (poll(&stop, 1, pause_ms) <= 0) {
		struct buf why = { 0 };
		bool found = c->uses_daemon && client_attach(c, &why) == ERR_OK;

		buf_free(&why);
		if (!found && (!c->uses_daemon || clock_ms() >= give_up_ms)) {
			found = use_own_member(c);
			give_up_ms = clock_ms() + OPTIONS_WAIT_MS;
		}
		if (found)
			return true;
		pause_ms += pause_ms < RETRY_MAX_MS ? RETRY_FIRST_MS : 0;
	}
	return false;
}

static void *run(void *arg)
{
	struct client *c = arg;

	while (c->link.conn.fd >= 0 || reconnect(c)) {
		converse(c);
		framed_close(&c->link.conn);
		sub_disconnect(c->o.sub);
		c->incoming.paused = false;
		note_connection(c);
	}
	return NULL;
}

/* --- other threads --- */

static void wake(void *client)
{
	struct client *c = client;

	(void)!eventfd_write(c->wake_fd, 1);
}

enum err client_send(struct client *c, const struct line *v, size_t n,
		     size_t *sent)
{
	enum err e = ERR_OK;
	bool woken;

	mutex_lock(&c->mu);
	for (*sent = 0; *sent < n && e == ERR_OK; *sent += e == ERR_OK)
		e = backlog_add(&c->backlog, &v[*sent]);
	woken = c->woken;
	c->woken = true;
	mutex_unlock(&c->mu);
	if (!woken)
		wake(c);
	return e;
}

bool client_wait_confirmed(struct client *c, uint64_t count,
			   int64_t deadline_ms)
{
	bool confirmed;

	mutex_lock(&c->mu);
	while (c->backlog.confirmed < count &&
	       cond_wait_until(&c->confirmed, &c->mu, deadline_ms))
		;
	confirmed = c->backlog.confirmed >= count;
	mutex_unlock(&c->mu);
	return confirmed;
}

struct client_state client_state(struct client *c)
{
	struct client_state s;

	mutex_lock(&c->mu);
	s = c->state;
	s.full = backlog_is_full(&c->backlog);
	s.added = c->backlog.added;
	s.confirmed = c->backlog.confirmed;
	s.unsent = s.added - s.confirmed - c->backlog.numbered;
	mutex_unlock(&c->mu);
	return s;
}

/* --- life --- */

struct client *client_new(const struct client_options *o)
{
	const struct config *config = &o->options->config;
	struct client *c = calloc(1, sizeof *c);

	if (c == NULL)
		return NULL;
	c->o = *o;
	c->link.options = o->options;
	c->link.conn.fd = -1;
	c->incoming.sub = o->sub;
	c->incoming.verified =
		config->security.sign || config->security.require_signed;
	c->incoming.skip = !config->gossip.catch_up;
	mutex_init(&c->mu);
	cond_init(&c->confirmed);
	c->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	c->link.stop_fd = eventfd(0, EFD_CLOEXEC);
	if (c->wake_fd >= 0 && c->link.stop_fd >= 0)
		return c;
	client_free(c);
	return NULL;
}

enum err client_start(struct client *c)
{
	struct buf why = { 0 };
	enum err e;

	sub_connect(c->o.sub, wake, c);
	c->link.resumes = true;
	c->link.since_ms = sub_since_ms(c->o.sub);
	/* The checkpoint was read after the first Follow. */
	if (c->o.options->since_last)
		(void)!client_attach(c, &why);
	buf_free(&why);
	e = thread_start(&c->thread, run, c, "client");
	c->running = e == ERR_OK;
	return e;
}

void client_join(struct client *c)
{
	if (!c->running)
		return;
	(void)!eventfd_write(c->link.stop_fd, 1);
	thread_join(c->thread);
	c->running = false;
}

void client_free(struct client *c)
{
	if (c == NULL)
		return;
	framed_close(&c->link.conn);
	files_close(c->wake_fd);
	files_close(c->link.stop_fd);
	backlog_free(&c->backlog);
	cond_destroy(&c->confirmed);
	mutex_destroy(&c->mu);
	free(c);
}
