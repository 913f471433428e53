#include "engine/member/query.h"

#include "base/ascii.h"
#include "base/payload64.h"
#include "io/os/clock.h"
#include "io/os/spawn.h"
#include "engine/member/query_log.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROGRAMS_MAX 4
#define SEND_MS 5000
#define STARVED_MS 120000 /* TCP's longest pause between retransmissions */
#define PREFIX "SEEDPEER_QUERY_"
#define VARIABLES 3
#define VARIABLE_MAX 128
#define STATUS_NOT_STARTED 127 /* these two as in a shell */
#define STATUS_SIGNAL 128

struct execution {
	struct member *me;
	const struct msg_query *query;
	const struct talk *talk;
	const struct addr *from;
	int64_t deadline_ms;
	char name[CONFIG_NAME_MAX]; /* as configured */
	struct command command;
	char variables[VARIABLES][VARIABLE_MAX];
	struct buf input;
	struct spawn_end end;
	struct msg_answer *answer;
};

struct plain_text query_encode(const struct buf *data, struct buf *out)
{
	payload64_add(out, data->data, data->len);
	return (struct plain_text){ out->data, out->len };
}

bool query_decode(struct plain_text text, struct buf *out)
{
	size_t bytes = 0;

	if (text.n == 0)
		return true;
	if (payload64_scan(text.at, text.n, &bytes) != text.n ||
	    bytes > QUERY_DATA_MAX || !buf_reserve(out, bytes))
		return false;
	payload64_decode(text.at, bytes, out->data);
	out->len = bytes;
	return true;
}

static char **make_environment(struct execution *x)
{
	size_t n = 0;
	char **all;

	while (environ[n] != NULL)
		n++;
	all = (char **)calloc(n + VARIABLES + 1, sizeof *all);
	if (all == NULL)
		return NULL;
	(void)snprintf(x->variables[0], VARIABLE_MAX, PREFIX "NAME=%s",
		       x->name);
	(void)snprintf(x->variables[1], VARIABLE_MAX, PREFIX "FROM=%s",
		       addr_text(x->from).s);
	(void)snprintf(x->variables[2], VARIABLE_MAX, PREFIX "KEY=%s",
		       x->talk->proven.key);
	for (n = 0; n < VARIABLES; n++)
		all[n] = x->variables[n];
	for (char **at = environ; *at != NULL; at++)
		if (strstr(*at, PREFIX) != *at &&
		    strstr(*at, "NOTIFY_SOCKET=") != *at)
			all[n++] = *at;
	return all;
}

/* Runs a program that outlives the asker's connection, and has at least
 * QUERY_MS_MAX. Stopping the daemon still ends it: the waker shuts down a
 * socket pair that stands in for the connection. */
static enum err run_detached(struct execution *x, struct spawn *how)
{
	struct waker *w = x->talk->waker;
	int pair[2], error;
	enum err e;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
		return ERR_SYSTEM;
	if (how->timeout_ms < QUERY_MS_MAX)
		how->timeout_ms = QUERY_MS_MAX;
	how->stop_fd = pair[0];
	errno = ECANCELED;
	e = waker_watch(w, pair[0]);
	if (e == ERR_OK)
		e = spawn_run(how, &x->end);
	error = errno;
	waker_unwatch(w);
	(void)!waker_watch(w, x->talk->fd);
	close(pair[0]);
	close(pair[1]);
	errno = error;
	return e;
}

static void follow_errors(void *execution, int fd)
{
	const struct execution *x = execution;

	query_log_follow(x->me, x->name, fd);
}

static enum answer_verdict run(struct execution *x)
{
	char **environment = make_environment(x);
	struct spawn how = { .argv = x->command.argv,
			     .envp = environment,
			     .input = x->input.data,
			     .input_bytes = x->input.len,
			     .output_max = QUERY_DATA_MAX,
			     .timeout_ms = clock_left(x->deadline_ms),
			     .stop_fd = x->talk->fd,
			     .dies_with_us = true,
			     .keeps_children = true,
			     .errors_max = LOG_OUTPUT_MAX,
			     .follow_errors = follow_errors,
			     .ctx = x };
	struct spawn_end *end = &x->end;
	int status = STATUS_NOT_STARTED;

	if (environment == NULL ||
	    (x->query->no_cancel ? run_detached(x, &how)
				 : spawn_run(&how, end)) != ERR_OK)
		buf_fmt(&end->output, "cannot run %s: %s\n", how.argv[0],
			strerror(errno));
	else if (WIFSIGNALED(end->status))
		status = STATUS_SIGNAL + WTERMSIG(end->status);
	else
		status = WEXITSTATUS(end->status);
	free((void *)environment);
	x->answer->truncated = end->output_bytes > end->output.len;
	if (end->timed_out || end->stopped)
		return ANSWER_TIMEOUT;
	x->answer->has_status = true;
	x->answer->status = (uint32_t)status;
	return status == 0 ? ANSWER_OK : ANSWER_FAILED;
}

static enum answer_verdict decide(struct member *me, struct execution *x)
{
	const struct config *c = me->config;
	const struct config_query *entry = config_query_find(c, x->query->name);
	struct pollfd hangup = { .fd = x->talk->fd, .events = POLLIN };
	enum answer_verdict verdict = ANSWER_BUSY;

	if ((c->security.require_signed && x->talk->proven.key[0] == '\0') ||
	    !query_decode(x->query->data, &x->input))
		return ANSWER_REFUSED;
	if (clock_ms() >= x->deadline_ms || poll(&hangup, 1, 0) > 0)
		return ANSWER_EXPIRED;
	/* Only daemons answer: other programs share their configuration. */
	if (!me->is_daemon)
		return ANSWER_SKIPPED;
	if (ascii_casecmp(x->query->name, CONFIG_QUERY_PING) == 0)
		return ANSWER_OK;
	if (entry == NULL ||
	    command_split(entry->command, &x->command) != ERR_OK)
		return ANSWER_NO_HANDLER;
	memcpy(x->name, entry->name, sizeof x->name);
	if (atomic_fetch_add(&me->queries, 1) < PROGRAMS_MAX)
		verdict = run(x);
	atomic_fetch_sub(&me->queries, 1);
	return verdict;
}

int64_t query_timeout_ms(const struct talk *t, int64_t usual_ms)
{
	return channel_is_keyed(&t->channel) && usual_ms < STARVED_MS
		       ? STARVED_MS
		       : usual_ms;
}

void query_serve(struct member *me, struct talk *t, const struct addr *from,
		 const struct msg_query *q, int64_t invited_ms)
{
	struct message m = { .type = MSG_ANSWER };
	struct execution x = { me, q, t, from, .answer = &m.answer };
	struct buf text = { 0 }, errors = { 0 };

	if (invited_ms != 0)
		x.deadline_ms = invited_ms + (int64_t)q->within_ms;
	m.answer.verdict = decide(me, &x);
	(void)query_log(me, x.name, &x.end.errors, x.end.errors_bytes,
			m.answer.verdict != ANSWER_OK);
	if (x.end.errors.len > QUERY_STDERR_MAX)
		buf_drop(&x.end.errors, x.end.errors.len - QUERY_STDERR_MAX);
	m.answer.data = query_encode(&x.end.output, &text);
	m.answer.truncated |= text.failed;
	if (m.answer.verdict != ANSWER_OK)
		m.answer.errors = query_encode(&x.end.errors, &errors);
	log_event(me->log, LOG_INFO, KIND_PEER, WAY_OUT, "Answer", from,
		  "%s: %s", q->name, answer_verdict_name(m.answer.verdict));
	(void)!talk_send(t, &m, clock_ms() + query_timeout_ms(t, SEND_MS));
	buf_free(&text);
	buf_free(&errors);
	buf_free(&x.input);
	buf_free(&x.end.errors);
	buf_free(&x.end.output);
}
