#include "peer/ask/inspect.h"

#include "client/locate.h"
#include "client/trust.h"
#include "io/admin/control.h"
#include "io/os/complain.h"
#include "map/map.h"
#include "member/publisher.h"
#include "peer/doctor.h"
#include "peer/map_host.h"
#include "peer/outside.h"
#include "roster/snapshot.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ANSWER_MS 120000
#define NO_SEED "no seed responds; run --doctor"

enum { VERB, FORMAT, TOPIC, ARGUMENT, PARTS };

static const char digits[] = "0123456789abcdef";

/* --- the client -------------------------------------------------------- */

struct session {
	const struct options *options;
	char *socket;
};

static int print_answer(const char *text, int status)
{
	size_t n = strcspn(text, "\n");

	if (status == EXIT_USAGE) {
		complain("peer: the local daemon is too old for this request, "
			 "or the message is too long to relay\n");
		return EXIT_FAILED;
	}
	if (n > 0)
		complain("peer: %.*s\n", (int)n, text);
	if (fputs(text + n + (text[n] != '\0'), stdout) < 0 ||
	    fflush(stdout) != 0)
		return EXIT_OUTPUT;
	return status;
}

static int call(const struct session *s, const char *verb, const char *argument)
{
	const struct options *o = s->options;
	struct buf command = { 0 }, answer = { 0 };
	int status = EXIT_FAILED;
	enum err e = ERR_NOMEM;

	buf_fmt(&command, CONTROL_RELAY INSPECT_PREFIX "%s\n%s\n%.*s\n%s", verb,
		o->json ? "json" : "text", (int)strcspn(o->topics, " "),
		o->topics, argument != NULL ? argument : "");
	if (argument != NULL && buf_text(&command) != NULL)
		e = control_call_within(s->socket, command.data, ANSWER_MS,
					&status, &answer);
	if (e == ERR_OK && buf_text(&answer) == NULL)
		e = ERR_NOMEM;
	if (e == ERR_OK)
		status = print_answer(answer.data, status);
	else
		complain("peer: %s: %s\n", s->socket,
			 e == ERR_SYSTEM ? strerror(errno) : err_text(e));
	buf_free(&command);
	buf_free(&answer);
	return e == ERR_OK ? status : EXIT_UNREACHABLE;
}

/* status: of the earlier messages. Returns that of all so far. */
static int trace_one(const struct session *s, const char *data, size_t n,
		     int status)
{
	struct buf hex = { 0 };
	int result;

	for (size_t i = 0; i < n; i++) {
		buf_char(&hex, digits[(uint8_t)data[i] >> 4]);
		buf_char(&hex, digits[(uint8_t)data[i] & 15]);
	}
	result = call(s, "publish", buf_text(&hex));
	buf_free(&hex);
	return result != EXIT_DONE ? result : status;
}

static int trace_all(const struct session *s, const struct given *g)
{
	int status = EXIT_DONE;
	char *line = NULL;
	size_t size = 0;

	if (g->is_file)
		return trace_one(s, g->file.data, g->file.len, status);
	for (size_t i = 0; i < g->count; i++)
		status = trace_one(s, g->arguments[i], strlen(g->arguments[i]),
				   status);
	while (g->count == 0 && status <= EXIT_FAILED) {
		ssize_t n = getline(&line, &size, stdin);

		if (n < 0 && !feof(stdin)) {
			complain("peer: cannot read stdin: %s\n",
				 strerror(errno));
			status = EXIT_FAILED;
		}
		if (n <= 0)
			break;
		status = trace_one(s, line, (size_t)n - (line[n - 1] == '\n'),
				   status);
	}
	free(line);
	return status;
}

static const char *verb_of(const struct options *o)
{
	if (o->members)
		return o->follow ? NULL : "members";
	if (o->list || o->map)
		return o->list ? "list" : "map";
	if (o->doctor)
		return "doctor";
	return o->trace ? "trace" : NULL;
}

int inspect_ask(const struct options *o, const struct given *given)
{
	const char *verb = verb_of(o);
	struct session s = { .options = o };
	struct buf why = { 0 };
	int status;

	/* A missing key file is a configuration error for every user. */
	if (verb == NULL || !trust_lacks_key(&o->config) ||
	    (access(o->config.security.key_file, F_OK) != 0 && errno != EACCES))
		return -1;
	s.socket = locate_control_socket(o, &why);
	if (s.socket == NULL)
		complain("peer: cannot use the key or a local daemon: %s\n",
			 buf_said(&why));
	buf_free(&why);
	if (s.socket == NULL)
		return -1;
	if (o->trace && o->trace_id == NULL)
		status = trace_all(&s, given);
	else
		status = call(&s, verb, o->trace ? o->trace_id : "");
	free(s.socket);
	return status;
}

/* --- the daemon -------------------------------------------------------- */

struct inspection {
	struct peer *peer;
	struct config config; /* a copy: a reload may free the original */
	char *parts[PARTS];
	bool json;
	struct buf *lines, *notice;
};

static int conclude(const struct inspection *q, enum err e)
{
	if (e == ERR_OK)
		return EXIT_DONE;
	buf_str(q->notice, e == ERR_NOT_FOUND ? NO_SEED : err_text(e));
	return e == ERR_NOT_FOUND ? EXIT_UNREACHABLE : EXIT_FAILED;
}

static int serve_members(const struct inspection *q)
{
	struct snapshot_options how = { .config = &q->config,
				      .keys = q->peer->member.to_seeds.keys };
	struct snapshot list;
	enum err e = snapshot_take(&list, &how);

	if (e != ERR_OK)
		return conclude(q, e);
	if (list.incomplete)
		buf_str(q->notice, SNAPSHOT_INCOMPLETE);
	snapshot_print(&list, q->json, q->lines);
	snapshot_free(&list);
	return EXIT_DONE;
}

static int serve_publish(const struct inspection *q)
{
	char *data = q->parts[ARGUMENT], *topic = q->parts[TOPIC];
	struct line line = { data, strlen(data) / 2, { topic, strlen(topic) } };
	struct range sent;
	enum err e;

	if (strspn(data, digits) != strlen(data) || strlen(data) % 2 != 0 ||
	    (*topic != '\0' && topic_fault(topic, line.topic.n) != NULL))
		return conclude(q, ERR_SYNTAX);
	for (size_t i = 0; i < line.bytes; i++) {
		const char pair[] = { data[2 * i], data[2 * i + 1], '\0' };

		data[i] = (char)strtoul(pair, NULL, 16);
	}
	e = publisher_send(&q->peer->member, &line, true, &sent);
	if (e == ERR_OK)
		(void)tracer_follow(q->peer, &sent, q->json, q->lines);
	else
		buf_str(q->notice, "message not sent: ");
	return conclude(q, e);
}

static int dispatch(const struct inspection *q)
{
	const char *verb = q->parts[VERB], *id = q->parts[ARGUMENT];
	struct peer *p = q->peer;

	if (id == NULL)
		return conclude(q, ERR_SYNTAX);
	if (strcmp(verb, "members") == 0)
		return serve_members(q);
	if (strcmp(verb, "list") == 0)
		return outside_list(&q->config, p->member.to_seeds.keys,
				    q->json, q->lines, q->notice);
	if (strcmp(verb, "map") == 0)
		return conclude(q, map_print(p->map, q->json, q->lines));
	if (strcmp(verb, "doctor") == 0)
		return doctor_report(&q->config, p->options->config_path,
				     q->json, q->lines);
	if (strcmp(verb, "publish") == 0)
		return serve_publish(q);
	if (strcmp(verb, "trace") == 0 && *id != '\0' &&
	    id[strspn(id, "0123456789abcdefABCDEF")] == '\0')
		return tracer_show(p, id, strlen(id), q->json, q->lines);
	return conclude(q, ERR_SYNTAX);
}

int inspect_serve(struct peer *p, char *text, struct buf *lines,
		  struct buf *notice)
{
	struct inspection *q = calloc(1, sizeof *q);
	int status;

	if (q == NULL) {
		buf_str(notice, err_text(ERR_NOMEM));
		return EXIT_FAILED;
	}
	q->peer = p;
	q->config = *p->member.config;
	q->lines = lines;
	q->notice = notice;
	for (int i = 0; i < PARTS; i++)
		q->parts[i] = strsep(&text, "\n");
	q->json = q->parts[FORMAT] != NULL &&
		  strcmp(q->parts[FORMAT], "json") == 0;
	status = dispatch(q);
	free(q);
	return status;
}
