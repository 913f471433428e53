/* seedpeer_ask: commands for the member in this process, or for the daemon. */
#include "base/utf8.h"
#include "io/admin/control.h"
#include "io/log/evidence.h"
#include "io/net/unix_socket.h"
#include "io/os/clock.h"
#include "library/events.h"
#include "library/failure.h"
#include "library/handle.h"
#include "member/report.h"
#include "roster/snapshot.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RECONNECT_MS 2000

static struct member *member_of(seedpeer *p)
{
	return &p->parts.member;
}

static int show_peers(void *ctx, const struct prompt_request *q, struct buf *b)
{
	report_peers(member_of(ctx), q->json, NULL, b);
	return EXIT_DONE;
}

static void tell_figures(void *ctx, struct figures *f)
{
	seedpeer *p = ctx;

	report_figures(member_of(p), p->started_ms,
		       sub_evicted(events_sub(p->parts.events)), f);
	report_rejected(member_of(p), f);
}

static bool is_ending(void *ctx)
{
	seedpeer *p = ctx;

	return atomic_load(&p->stopped);
}

static int show_members(void *ctx, const struct prompt_request *q,
			struct buf *b)
{
	const struct member *me = member_of(ctx);
	struct snapshot_options o = { .config = me->config,
				    .keys = me->to_seeds.keys,
				    .log = me->log,
				    .cancelled = is_ending,
				    .ctx = ctx };

	return snapshot_command(&o, q, b);
}

static int show_status(void *ctx, const struct prompt_request *q, struct buf *b)
{
	(void)q;
	figures_print(tell_figures, ctx, false, b);
	buf_char(b, '\n');
	return EXIT_DONE;
}

static int show_why(void *ctx, const struct prompt_request *q, struct buf *b)
{
	struct prompt_request address = prompt_word(q);

	return evidence_ask(member_of(ctx)->evidence, address.text,
			    address.bytes, q->json, b);
}

static const struct prompt_command commands[] = {
	{ "peers", "peers", "the neighbors", show_peers },
	{ "members", "members", "all members of the network", show_members },
	{ "status", "status", "all counters", show_status },
	{ "why", "why ADDRESS", "show the recorded events of a peer",
	  show_why },
	{ NULL, NULL, NULL, NULL },
};

/* With since_last, a client reconnects just after its start. */
static uint16_t daemon_port(seedpeer *p)
{
	uint16_t port;

	while ((port = endpoint_daemon(p->parts.endpoint)) == 0 &&
	       p->options.since_last && !is_ending(p) &&
	       clock_ms() < p->started_ms + RECONNECT_MS)
		poll(NULL, 0, 1);
	return port;
}

/* The command's exit status, or a failure. */
static int ask_daemon(seedpeer *p, const char *command, struct buf *answer)
{
	unsigned port = daemon_port(p);
	char name[8], *path;
	int rc = 0;
	enum err e;

	if (port == 0)
		return failure(EAGAIN, "the daemon disconnected; try again");
	snprintf(name, sizeof name, "%u", port);
	path = unix_socket_path(p->options.config.control.directory, "peer",
				name);
	if (path == NULL)
		return failure_of(ERR_NOMEM);
	e = control_call(path, command, &p->stopped, &rc, answer);
	if (e == ERR_STOPPED)
		rc = failure_of(e);
	else if (e == ERR_SYSTEM)
		rc = failure(errno, "%s: %s", path, strerror(errno));
	else if (e != ERR_OK)
		rc = failure(EAGAIN, "%s: %s", path, err_text(e));
	free(path);
	return rc;
}

/* The answer is {"error":"SENTENCE"} and a newline. */
static int command_failure(int status, const char *answer)
{
	int number = status == EXIT_USAGE         ? EINVAL
		     : status == EXIT_UNREACHABLE ? ETIMEDOUT
						  : EIO;
	const char *begin = strstr(answer, ":\""), *end = strrchr(answer, '"');

	if (begin == NULL || end < begin + 2)
		return failure(number, "the command failed");
	return failure(number, "%.*s", (int)(end - begin - 2), begin + 2);
}

int seedpeer_ask(seedpeer *p, const char *command, char **json)
{
	struct buf answer = { 0 };
	int rc = handle_check_running(p);
	bool member;

	if (json == NULL)
		return failure(EINVAL,
			       "the output pointer for the answer is NULL");
	*json = NULL;
	if (rc < 0)
		return rc;
	if (command == NULL || !utf8_valid(command, strlen(command)))
		return failure(EINVAL, "a command must be UTF-8 text");
	member = endpoint_hold(p->parts.endpoint) != NULL;
	if (member)
		rc = prompt_run(commands, p, command, strlen(command), true,
				&answer);
	endpoint_release(p->parts.endpoint);
	if (!member)
		rc = ask_daemon(p, command, &answer);
	if (rc >= 0 && buf_text(&answer) == NULL)
		rc = failure_of(ERR_NOMEM);
	else if (rc > 0 && is_ending(p))
		rc = failure_of(ERR_STOPPED);
	else if (rc > 0)
		rc = command_failure(rc, answer.data);
	if (rc == 0)
		*json = answer.data;
	else
		buf_free(&answer);
	return rc;
}
