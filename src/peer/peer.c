#include "peer/peer.h"

#include "gateway/http/api.h"
#include "gateway/local.h"
#include "hooks/hooks.h"
#include "io/admin/control.h"
#include "io/admin/http.h"
#include "io/os/clock.h"
#include "io/os/complain.h"
#include "io/os/signals.h"
#include "io/os/state.h"
#include "map/map.h"
#include "member/address.h"
#include "member/bookmark.h"
#include "member/hub.h"
#include "member/journal.h"
#include "peer/console.h"
#include "peer/map_host.h"
#include "peer/printed.h"
#include "peer/relay.h"
#include "peer/status.h"
#include "peer/stdio/input.h"
#include "peer/stdio/output.h"
#include "query/request.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define LEAVE_MS 1200 /* for good-byes; the whole stop takes at most 2 s */
#define TAKE_MS 800   /* of that, until a neighbor has what --send said */
#define FLUSH_MS 400  /* then stdout has this long to take the rest */
#define POLL_MS 5     /* how often the stop looks whether all is said */

void peer_log_status(struct peer *p)
{
	struct buf b = { 0 };
	const char *text;

	if (p->attached) /* it has no log */
		return;
	peer_status(p, &b);
	text = buf_text(&b);
	if (text != NULL)
		log_event(p->member.log, LOG_INFO, KIND_PLAIN, WAY_NONE,
			  "status", NULL, "%s", text);
	buf_free(&b);
}

static int fail(const char *what, const char *why)
{
	complain("peer: %s: %s\n", what, why);
	return EXIT_FAILED;
}

/* --- opening: names and sockets --------------------------------------- */

/* One that only sends is gone before anybody asks. */
static int open_http(struct peer *p, bool quiet)
{
	const struct options *o = p->options;

	return (o->send && !o->receive) || p->member.reserved.http
		       ? EXIT_DONE
		       : http_open(&p->http, "peer", &p->member.config->http,
				   quiet);
}

/* A reader that started before the marker existed may have the address. So may
 * a seed, which keeps it; therefore the wait is short. */
static int claim_http(struct peer *p)
{
	int status = open_http(p, true);

	if (status != EXIT_DONE || p->http != NULL)
		return status;
	if (p->member.config->http.listen[0] != '\0' &&
	    marker_write(p->options, p->member.config))
		poll(NULL, 0, 2 * MARKER_LOOK_MS);
	return open_http(p, false);
}

static int start_status(enum err e)
{
	return e == ERR_OK ? EXIT_DONE
			   : fail("start", e == ERR_SYSTEM ? strerror(errno)
							   : err_text(e));
}

/* Tells the subscription what --since-last has printed before. The checkpoint
 * has a lock of its own, so that a daemon can use the same directory. */
static int resume(struct peer *p, struct buf *why)
{
	enum err e;

	if (p->options->since_last &&
	    bookmark_lock(&p->checkpoint, &p->member, why) != ERR_OK)
		return EXIT_CONFIG;
	e = printed_open(p, &p->start);
	return start_status(e == ERR_OK ? sub_resume(p->sub, &p->start) : e);
}

/* All of the member but its hub. */
static int open_member(struct peer *p)
{
	const struct options *o = p->options;
	struct places listen = { .n = 0 };
	int status = member_open(&p->member, o, &listen);

	p->start = (struct node_options){ 0 };
	if (status == EXIT_DONE)
		status = member_identify(&p->member, &listen, &p->start);
	if (status != EXIT_DONE)
		return status;
	if (!options_is_daemon(o))
		return open_http(p, o->receive);
	status = api_open(&p->api, &p->member);
	if (status == EXIT_DONE)
		status = claim_http(p);
	if (status == EXIT_DONE)
		(void)marker_write(o, &o->config);
	return status;
}

static int open_hub(struct peer *p)
{
	return start_status(hub_new(&p->member.hub, &p->member, &p->start));
}

static int open_as_member(struct peer *p, struct buf *why)
{
	int status = open_member(p);

	if (status == EXIT_DONE)
		status = resume(p, why);
	return status == EXIT_DONE ? open_hub(p) : status;
}

/* It needs the state_dir only to learn which run was its own last one. */
static int open_as_client(struct peer *p, struct buf *why)
{
	struct member *me = &p->member;

	p->attached = true;
	p->start.self =
		(struct identity){ (uint64_t)clock_wall_ms(),
				   endpoint_daemon_address(p->endpoint) };
	if (p->options->since_last && bookmark_recall(me, why) != ERR_OK)
		return EXIT_CONFIG;
	return resume(p, why);
}

static bool on_join(void *ctx);
static void on_leave(void *ctx);

static void on_release(void *ctx)
{
	struct peer *p = ctx;

	if (!p->member.reserved.http)
		return;
	http_close(p->http);
	p->http = NULL;
}

static void on_notice(void *ctx, enum notice what, const char *text)
{
	complain("peer: %s\n", text);
	if (what == NOTICE_CUT_OFF)
		peer_finish(ctx, EXIT_UNREACHABLE);
}

static void on_news(void *ctx, const struct news *n)
{
	struct peer *p = ctx;

	hooks_run(p->hooks, n);
}

/* This peer does not print its own messages. Neither does a later run with
 * --since-last, which cannot know the address that they were published under.
 */
static void on_published(void *ctx, const struct range *said)
{
	struct peer *p = ctx;

	if (p->printed != NULL)
		printed_note(p, said);
	if (p->published != NULL)
		published_add(p->published, said, !p->attached);
}

static void on_withdrawn(void *ctx, const struct range *numbers)
{
	struct peer *p = ctx;

	if (p->published != NULL)
		published_remove(p->published, numbers);
}

static void on_ready(void *ctx)
{
	struct peer *p = ctx;

	output_flush(p->output);
}

static bool subscribe(struct peer *p)
{
	const struct options *o = p->options;
	struct sub_options so = { .config = &o->config,
				  .filter = o->topics,
				  .max_bytes = o->config.gossip.output_max,
				  .ordered = o->ordered,
				  .checkpoint = o->since_last,
				  .ready = on_ready,
				  .ctx = p };

	p->sub = sub_new(&so);
	p->member.sub = o->receive ? p->sub : NULL;
	return p->sub != NULL;
}

static int open_endpoint(struct peer *p)
{
	struct endpoint_options o = { .options = p->options,
				      .upkeep = &p->upkeep,
				      .join = on_join,
				      .leave = on_leave,
				      .release = on_release,
				      .notify = on_notice,
				      .ctx = p };
	struct buf why = { 0 };
	int status = EXIT_FAILED;
	enum err e;

	p->endpoint = endpoint_new(&o);
	if (p->endpoint == NULL)
		return fail("start", strerror(errno));
	e = endpoint_choose(p->endpoint, &why);
	if (e == ERR_OK)
		status = open_as_client(p, &why);
	else if (e == ERR_NOT_FOUND)
		status = open_as_member(p, &why);
	else if (e == ERR_TIMEOUT)
		status = EXIT_UNREACHABLE;
	if (why.len > 0)
		complain("peer: %s\n", buf_said(&why));
	buf_free(&why);
	return status;
}

int peer_open(struct peer **out, const struct peer_options *o)
{
	struct peer *p = calloc(1, sizeof *p);
	int status;

	if (p == NULL)
		return fail("start", err_text(ERR_NOMEM));
	p->member.observer =
		(struct observer){ p, on_news, on_published, on_withdrawn };
	p->options = o->options;
	upkeep_init(&p->upkeep, &p->member, p->options);
	p->signal_fd = -1;
	p->given = o->given;
	p->published = o->published;
	p->in_fd = o->in_fd;
	p->out_fd = o->out_fd;
	atomic_init(&p->status, -1);
	p->started_ms = clock_ms();
	p->finish_fd = eventfd(0, EFD_CLOEXEC);
	status = p->finish_fd >= 0 && subscribe(p)
			 ? open_endpoint(p)
			 : fail("start", strerror(errno));
	if (status == EXIT_DONE)
		*out = p;
	else
		peer_free(p);
	return status;
}

int peer_check(const struct options *o)
{
	int status = member_check(o);

	if (status == EXIT_DONE && (!o->send || o->receive))
		status = http_check("peer", &o->config.http);
	if (status == EXIT_DONE && options_is_daemon(o))
		status = api_check(&o->config.http);
	return status == EXIT_DONE ? options_print_check(o) : status;
}

/* --- starting: threads ------------------------------------------------ */

static enum err open_log(struct peer *p)
{
	const struct options *o = p->options;
	char path[CONFIG_TEXT_MAX + 64];
	struct log_options lo = { .path = path,
				  .config = &p->member.config->log };

	/* In a pipeline nobody asked for files. */
	if ((o->send || o->receive) && !o->log_dir_given)
		return ERR_OK;
	snprintf(path, sizeof path, "%s/clients/output_%u.log",
		 p->member.config->log.directory,
		 hub_self(p->member.hub).addr.port);
	if (log_open(&p->member.log, &lo) == ERR_OK)
		return ERR_OK;
	(void)fail(path, strerror(errno));
	return ERR_SYSTEM;
}

/* What a pipeline does for a moment is no news, and all that was said before
 * it came would be: a hook that publishes would call itself without end. */
static enum err start_hooks(struct peer *p)
{
	const struct options *o = p->options;

	if ((o->send || o->receive) && !o->hooks_given)
		return ERR_OK;
	return hooks_start(&p->hooks, &p->member, &p->start);
}

static enum err start_parts(struct peer *p)
{
	struct output_config oc = {
		.fd = p->out_fd,
		.max_bytes = p->member.config->gossip.output_max,
		.count = p->options->count,
		.json = p->options->json,
		.sub = p->sub,
		.peer = p,
		.printed = p->printed != NULL ? printed_note : NULL
	};
	enum err e = output_start(&p->output, &oc);

	if (p->attached)
		return e;
	if (e == ERR_OK)
		e = open_log(p);
	if (e == ERR_OK && p->start.journaled)
		e = journal_open(&p->member);
	if (e == ERR_OK)
		e = start_hooks(p);
	if (e == ERR_OK)
		e = peer_network_start(p);
	return e;
}

/* A pipeline leaves nothing where it was started, neither a log nor a socket,
 * unless it is told where to put its log. */
static bool leaves_traces(const struct options *o)
{
	return (!o->send && !o->receive) || o->log_dir_given;
}

/* Its commands for others than its prompt (io/admin/control.h). A peer that cannot
 * have a socket does without, and says so in its log. */
static void start_control(struct peer *p)
{
	char port[8];
	struct control_config c = { .directory =
					    p->member.config->control.directory,
				    .program = "peer",
				    .name = port,
				    .commands = console_commands,
				    .relay = relay_serve,
				    .ctx = p,
				    .patience_ms = CONTROL_PATIENCE_MS };

	if (!leaves_traces(p->options))
		return;
	snprintf(port, sizeof port, "%u", (unsigned)p->member.bound.port);
	p->control = control_begin(&c, p->member.log);
}

static enum err start_member(struct peer *p)
{
	/* Callers wait in the backlog until the node has begun. */
	enum err e = member_start(&p->member);

	if (e != ERR_OK)
		return e;
	hooks_connect(p->hooks);
	/* Before anybody is answered: who hears us can ask us. */
	start_control(p);
	if (p->control != NULL && options_is_daemon(p->options))
		p->local = local_listen(&p->member);
	e = server_start(p->member.server);
	return e == ERR_OK ? peer_http_start(p) : e;
}

static enum err start_threads(struct peer *p)
{
	const struct options *o = p->options;
	enum err e = p->attached ? ERR_OK : start_member(p);

	endpoint_start(p->endpoint, p->signal_fd);
	if (e == ERR_OK && (o->send || !o->receive))
		e = input_start(&p->input, p);
	return e;
}

enum err peer_start(struct peer *p)
{
	enum err e = start_parts(p);
	int saved;

	printed_begun(p);
	if (e == ERR_OK)
		e = start_threads(p);
	if (e == ERR_OK)
		return ERR_OK;
	saved = errno;
	peer_finish(p, e == ERR_VERSION ? EXIT_CONFIG : start_status(e));
	peer_stop(p);
	(void)peer_join(p, -1);
	errno = saved;
	return e;
}

/* --- stopping (R15) --------------------------------------------------- */

void peer_stop(struct peer *p)
{
	if (!p->attached)
		server_stop_listening(p->member.server);
	control_stop(p->control);
	map_stop(p->map);
	if (p->input != NULL)
		input_stop(p->input);
}

/* Without a neighbor there is nobody to wait for. */
static void wait_taken(struct peer *p, int64_t deadline_ms)
{
	while (clock_ms() < deadline_ms && p->input != NULL &&
	       input_busy(p->input) && endpoint_is_linked(p->endpoint))
		endpoint_linger(p->endpoint, POLL_MS);
}

/* Good-byes are said when no connection and no conversation is left; hooks have
 * the same time. A leave that nobody asked for by a signal lets the first one
 * pass: it is under way.
 */
static void wait_said(struct peer *p, int signal_fd, int64_t deadline_ms)
{
	struct pollfd fd = { .fd = signal_fd, .events = POLLIN };

	while (clock_ms() < deadline_ms &&
	       (member_busy(&p->member) || hooks_busy(p->hooks) > 0))
		if (poll(&fd, 1, POLL_MS) > 0 &&
		    signals_read(signal_fd) == WISH_END)
			signals_let_kill();
}

static void leave_network(struct peer *p, int signal_fd, int64_t deadline_ms)
{
	member_leave(&p->member);
	wait_said(p, signal_fd, deadline_ms);
	member_stop(&p->member);
	hooks_stop(p->hooks);
	control_join(p->control);
	local_free(p->local);
	api_join(p->api);
}

static void join_member(struct peer *p)
{
	map_close(p->map);
	p->map = NULL;
	member_join(&p->member);
	journal_close(&p->member);
	memory_end(&p->member);
}

static void join_threads(struct peer *p)
{
	int done = EXIT_DONE;

	if (p->input != NULL && !input_join(p->input))
		atomic_compare_exchange_strong(&p->status, &done, EXIT_FAILED);
	p->input = NULL;
	if (!p->attached)
		join_member(p);
}

static void stop_output(struct peer *p)
{
	uint64_t left;

	if (p->output == NULL)
		return;
	if (!p->options->since_last) /* or a later run fills the holes */
		sub_finish(p->sub);
	left = output_close(p->output, clock_ms() + FLUSH_MS);
	if (left > 0)
		complain("peer: %llu message%s not printed\n",
			 (unsigned long long)left, left == 1 ? "" : "s");
}

int peer_join(struct peer *p, int signal_fd)
{
	int64_t begun_ms = clock_ms();
	int status;

	http_close(p->http);
	p->http = NULL;
	wait_taken(p, begun_ms + TAKE_MS);
	local_end(p->local, begun_ms + TAKE_MS);
	if (p->output != NULL)
		printed_look(p);
	endpoint_stop(p->endpoint);
	endpoint_close(p->endpoint);
	if (!p->attached)
		leave_network(p, signal_fd, begun_ms + LEAVE_MS);
	join_threads(p);
	stop_output(p);
	printed_end(p);
	hooks_join(p->hooks);
	p->hooks = NULL;
	status = atomic_load(&p->status);
	log_event(p->member.log, LOG_INFO, KIND_START, WAY_NONE, "stop", NULL,
		  "status %d", status);
	peer_free(p);
	return status;
}

void peer_free(struct peer *p)
{
	http_close(p->http);
	api_free(p->api);
	map_close(p->map);
	printed_end(p);
	endpoint_free(p->endpoint);
	state_close(p->checkpoint);
	member_free(&p->member);
	if (p->output != NULL)
		output_free(p->output);
	sub_free(p->sub);
	log_close(p->member.log);
	upkeep_end(&p->upkeep);
	if (p->finish_fd >= 0)
		close(p->finish_fd);
	control_free(p->control);
	free(p);
}

/* --- between client and member ------------------------------------------ */

/* Such a pipeline has no log, hooks or control socket. */
static bool on_join(void *ctx)
{
	struct peer *p = ctx;

	p->member.memory = (struct memory){ 0 };
	p->attached = false;
	if (open_member(p) == EXIT_DONE && open_hub(p) == EXIT_DONE &&
	    start_status(peer_network_start(p)) == EXIT_DONE &&
	    start_status(start_member(p)) == EXIT_DONE)
		return true;
	on_leave(p);
	return false;
}

static void on_leave(void *ctx)
{
	struct peer *p = ctx;

	map_stop(p->map);
	http_close(p->http);
	p->http = NULL;
	if (p->member.hub != NULL) {
		server_stop_listening(p->member.server);
		leave_network(p, -1, clock_ms() + LEAVE_MS);
		join_member(p);
	}
	member_free(&p->member);
	p->attached = true;
}
