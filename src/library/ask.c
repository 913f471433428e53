/* seedpeer_ask: commands for the member in this process, or for the daemon. */
#include "base/utf8.h"
#include "engine/client/attach.h"
#include "io/admin/control.h"
#include "io/net/unix_socket.h"
#include "io/os/clock.h"
#include "library/failure.h"
#include "library/handle.h"
#include "engine/member/report.h"
#include "wire/answer.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RECONNECT_MS 2000

static const struct prompt_command commands[] = {
	{ "peers", "peers", "the neighbors", report_peers },
	{ "members", "members", "all members of the network", report_members },
	{ "status", "status", "all counters", report_status },
	{ "why", "why ADDRESS", "show the recorded events of a peer",
	  report_why },
	{ NULL, NULL, NULL, NULL },
};

/* Returns the daemon's port, or 0. With since_last a client reconnects just
 * after its start, so it waits for that. */
static uint16_t daemon_port(seedpeer *p)
{
	uint16_t port;

	while ((port = endpoint_daemon(p->parts.run.endpoint)) == 0 &&
	       p->profile.since_last && !p->stopped &&
	       clock_ms() < p->started_ms + RECONNECT_MS)
		poll(NULL, 0, 1);
	return port;
}

/* Returns whether a member in this process cannot answer the command. */
static bool needs_daemon(const char *command)
{
	return strcmp(command, "self") == 0 || strcmp(command, "reach") == 0 ||
	       strcmp(command, "reach relay") == 0 ||
	       strcmp(command, "members all") == 0 ||
	       strstr(command, "faults") == command ||
	       strstr(command, "forget-excluded ") == command;
}

/* Finds the daemon's control socket. With `search`, the handle need not be its
 * client. Returns 0 or a failure. */
static int find_socket(seedpeer *p, bool search, char **path)
{
	unsigned port = daemon_port(p);
	struct buf why = { 0 };
	char name[8];
	int rc = 0;

	if (port != 0) {
		snprintf(name, sizeof name, "%u", port);
		*path = unix_socket_path(p->profile.config->control.directory,
					 "peer", name);
		return *path != NULL ? 0 : failure_of(ERR_NOMEM);
	}
	if (!search)
		return failure(EAGAIN, "the daemon disconnected; try again");
	*path = attach_locate(&p->profile, &why);
	if (*path == NULL)
		rc = failure(EAGAIN, "cannot use a local daemon: %s",
			     buf_said(&why));
	buf_free(&why);
	return rc;
}

/* Runs the command on the daemon. Returns its exit status, or a failure. */
static int ask_daemon(seedpeer *p, const char *command, struct buf *answer)
{
	char *path = NULL;
	int rc = find_socket(p, needs_daemon(command), &path);
	enum err e;

	if (rc < 0)
		return rc;
	e = control_call(path, command, &p->stopped, &rc, answer);
	if (e == ERR_STOPPED)
		rc = failure_of(e);
	else if (e == ERR_SYSTEM)
		rc = failure(errno, "%s: %s", path, strerror(errno));
	else if (e != ERR_OK)
		rc = failure(EAGAIN, "%s: %s", path, err_text(e));
	else if (rc == PROMPT_USAGE && needs_daemon(command))
		rc = failure(ENOTSUP, "the local daemon is too old for '%s'",
			     command);
	free(path);
	return rc;
}

/* Turns the answer of a failed command, {"error":"SENTENCE"} and a newline,
 * into a failure. */
static int command_failure(int status, const char *answer)
{
	int number = status == PROMPT_USAGE         ? EINVAL
		     : status == PROMPT_UNREACHABLE ? ETIMEDOUT
						    : EIO;
	struct answer_field error = answer_field(answer, "error");

	return failure(number, "%s",
		       error.found ? error.s : "the command failed");
}

int seedpeer_ask(seedpeer *p, const char *command, char **json)
{
	struct buf answer = { 0 };
	int rc = handle_check_unlimited(p);
	bool member;

	if (json == NULL)
		return failure(EINVAL,
			       "the output pointer for the answer is NULL");
	*json = NULL;
	if (rc < 0)
		return rc;
	if (command == NULL || !utf8_valid(command, strlen(command)))
		return failure(EINVAL, "a command must be UTF-8 text");
	member = endpoint_hold(p->parts.run.endpoint) != NULL &&
		 !needs_daemon(command);
	if (member)
		rc = prompt_run(commands, &p->parts.run.member, command,
				strlen(command), true, &answer);
	endpoint_release(p->parts.run.endpoint);
	if (!member)
		rc = ask_daemon(p, command, &answer);
	if (rc >= 0 && buf_text(&answer) == NULL)
		rc = failure_of(ERR_NOMEM);
	else if (rc > 0 && p->stopped)
		rc = failure_of(ERR_STOPPED);
	else if (rc > 0)
		rc = command_failure(rc, answer.data);
	if (rc == 0)
		*json = answer.data;
	else
		buf_free(&answer);
	return rc;
}
