#include "peer/console/delegation.h"

#include "base/commands.h"
#include "base/payload64.h"
#include "engine/delivery/value_format.h"
#include "engine/gateway/rpc.h"
#include "engine/gateway/rpc_connect.h"
#include "io/admin/control.h"
#include "io/admin/long_line.h"
#include "io/os/user.h"
#include "map/map.h"
#include "engine/member/report.h"
#include "peer/cmd/doctor/doctor.h"
#include "peer/cmd/network/list.h"
#include "peer/cmd/network/members.h"
#include "peer/monitoring/map_host.h"
#include "peer/verdict.h"
#include "engine/values/machines.h"
#include "wire/codec.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define REQUESTS_MAX (CONTROL_CLIENTS_MAX / 2)
#define NO_SEED "no seed answers; run " PEER_COMMAND " doctor"

/* --- members, list, map, trace, doctor and forget --- */

enum { VERB, FORMAT, TOPIC, ARGUMENT, INSPECT_PARTS };

struct inspection {
	struct peer *peer;
	struct config config; /* a copy: a reload may free the original */
	char *parts[INSPECT_PARTS];
	bool json;
	struct buf *lines, *notice;
};

static int report_result(const struct inspection *q, enum err e)
{
	if (e != ERR_OK)
		buf_str(q->notice, e == ERR_NOT_FOUND ? NO_SEED : err_text(e));
	return exit_status_of(e);
}

static int serve_members(const struct inspection *q, bool all)
{
	char *names = q->parts[ARGUMENT];
	struct selection wanted = { .tags = strsep(&names, " ") };
	const struct member *me = &q->peer->run.member;
	struct snapshot_options how = report_snapshot_options(me);
	struct buf machines = { 0 };
	struct snapshot list;
	enum err e;
	int status;

	if (!rpc_read_machines(me, all, &machines, q->notice)) {
		buf_free(&machines);
		return EXIT_UNREACHABLE;
	}
	how.config = &q->config;
	how.quiet = true;
	e = census_take(&list, &how, bytes_of(&machines),
			all ? CENSUS_VERIFY : CENSUS_LISTED);
	buf_free(&machines);
	if (e != ERR_OK)
		return report_result(q, e);
	list.for_terminal = strcmp(q->parts[FORMAT], "terminal") == 0;
	wanted.names = names != nullptr ? names : "";
	status =
		members_print(&list, wanted, all, q->json, q->lines, q->notice);
	snapshot_free(&list);
	return status;
}

static int serve_forget(const struct inspection *q)
{
	const char *name = q->parts[ARGUMENT];
	struct value_result r;

	if (*name == '\0' || about_name_fault(name) != nullptr)
		return report_result(q, ERR_SYNTAX);
	r = machines_forget(&q->peer->run.member, name, false);
	buf_str(q->notice, r.reason);
	*r.reason = '\0';
	if (value_warning(&r) != nullptr)
		buf_fmt(q->notice, "%s%s", q->notice->len > 0 ? "; " : "",
			value_warning(&r));
	return value_exit_status(r.status);
}

static int serve_publish(const struct inspection *q)
{
	char *data = q->parts[ARGUMENT], *topic = q->parts[TOPIC];
	struct line line = { .text = data,
			     .bytes = strlen(data) / 2,
			     .topic = { topic, strlen(topic) } };
	struct range sent;
	enum err e;

	if (strspn(data, "0123456789abcdef") != strlen(data) ||
	    strlen(data) % 2 != 0 ||
	    (*topic != '\0' && topic_fault(topic, line.topic.n) != nullptr))
		return report_result(q, ERR_SYNTAX);
	for (size_t i = 0; i < line.bytes; i++) {
		const char pair[] = { data[2 * i], data[2 * i + 1], '\0' };

		data[i] = (char)strtoul(pair, nullptr, 16);
	}
	e = publisher_send(&q->peer->run.member, &line, true, &sent);
	if (e == ERR_OK)
		(void)tracer_follow(q->peer, &sent, q->json, q->lines);
	else
		buf_str(q->notice, "message not sent: ");
	return report_result(q, e);
}

static int dispatch_inspection(const struct inspection *q)
{
	const char *verb = q->parts[VERB], *id = q->parts[ARGUMENT];
	struct peer *p = q->peer;

	if (id == nullptr)
		return report_result(q, ERR_SYNTAX);
	if (strstr(verb, SOME_PREFIX) == verb)
		verb += strlen(SOME_PREFIX);
	if (strcmp(verb, "members") == 0 || strcmp(verb, "machines") == 0)
		return serve_members(q, strcmp(verb, "machines") == 0);
	if (strcmp(verb, "forget") == 0)
		return serve_forget(q);
	if (strcmp(verb, "list") == 0)
		return list_format(&q->config, p->run.member.to_seeds.keys,
				   q->json, q->lines, q->notice);
	if (strcmp(verb, "map") == 0)
		return report_result(q, map_print(p->map, q->json, q->lines));
	if (strcmp(verb, "doctor") == 0)
		return doctor_report(&q->config, p->options->config_path,
				     q->json, q->lines);
	if (strcmp(verb, "publish") == 0)
		return serve_publish(q);
	if (strcmp(verb, "trace") == 0 && *id != '\0' &&
	    id[strspn(id, "0123456789abcdefABCDEF")] == '\0')
		return tracer_show(p, id, strlen(id), q->json, q->lines);
	return report_result(q, ERR_SYNTAX);
}

static int serve_inspection(struct peer *p, char *text, struct buf *lines,
			    struct buf *notice)
{
	struct inspection *q = calloc(1, sizeof *q);
	int status;

	if (q == nullptr) {
		buf_str(notice, err_text(ERR_NOMEM));
		return EXIT_FAILED;
	}
	q->peer = p;
	q->config = *p->run.member.config;
	q->lines = lines;
	q->notice = notice;
	for (int i = 0; i < INSPECT_PARTS; i++)
		q->parts[i] = strsep(&text, "\n");
	q->json = q->parts[FORMAT] != nullptr &&
		  strcmp(q->parts[FORMAT], "json") == 0;
	status = dispatch_inspection(q);
	free(q);
	return status;
}

/* --- parsing queries and requests for delivery confirmation --- */

enum { DEADLINE, EXPECT, JSON, TAGS, NAME, DATA, PARTS };

/* Decodes the base64 in q->data into q->stamps, the records that identify the
 * writes to confirm. Clearing *owner frees their memory. */
static bool read_stamps(struct request *q, struct message *owner)
{
	struct bytes rest;
	size_t n = 0;

	if (payload64_scan(q->data.at, q->data.n, &n) != q->data.n || n == 0 ||
	    (owner->memory = malloc(n)) == nullptr)
		return false;
	payload64_decode(q->data.at, n, owner->memory);
	rest = q->stamps = (struct bytes){ owner->memory, n };
	/* The stamp of a file may have one more byte, which is ignored. */
	for (struct record r; record_next(&rest, &r);)
		if (r.data.n < STAMP_DATA_BYTES)
			return false;
	if (q->overtime_ms > 0)
		request_allow_overtime(q);
	return records_are_valid(q->stamps) &&
	       (q->result_table || !records_have_file(q->stamps));
}

/* Consumes the three extra lines that the flag "m" announces: the selected
 * machine names, the group of members to ask, and the time until which pending
 * members are asked again. */
static bool parse_extra_lines(char **text, struct request *q)
{
	const char *until;
	uint64_t ms;

	q->selection.names = strsep(text, "\n");
	q->group = strsep(text, "\n");
	until = strsep(text, "\n");
	if (until == nullptr ||
	    !decimal_read(until, strlen(until), INT64_MAX, &ms))
		return false;
	q->group = *q->group != '\0' ? q->group : nullptr;
	q->repeat_until_ms = (int64_t)ms;
	return true;
}

/* Starts *q from the flags, and consumes any lines that they announce. */
static bool parse_request_flags(const char *flags, char **text,
				struct request *q)
{
	*q = (struct request){ .selection.names = "",
			       .all = strchr(flags, 'a') != nullptr,
			       .no_cancel = strchr(flags, 'n') != nullptr,
			       .result_table = strchr(flags, 's') != nullptr,
			       .keeps_list = strchr(flags, 'k') != nullptr,
			       .fresh = strchr(flags, 'f') != nullptr };
	/* "ww" allows time beyond the deadline. read_stamps later reduces it to
	 * fit the number of writes. */
	if (strstr(flags, "ww") != nullptr)
		q->overtime_ms = REQUEST_OVERTIME_MAX_MS;
	return flags[strspn(flags, "anwslpmfk")] == '\0' &&
	       (strchr(flags, 'm') == nullptr || parse_extra_lines(text, q));
}

static void read_overtime(const char *have, struct request *q)
{
	const char *at = strstr(have, DELEGATION_OVERTIME);
	char *rest;
	uint64_t ms;

	if (at == nullptr)
		return;
	ms = strtoull(at + strlen(DELEGATION_OVERTIME), &rest, 10);
	if (ms > REQUEST_OVERTIME_MAX_MS || *rest != ',')
		return;
	q->overtime_ms = (int64_t)ms;
	q->message_bytes = strtoull(rest + 1, nullptr, 10);
}

/* Sets the request's kind, and decodes q->data as that kind requires. */
static bool parse_subject(const char *flags, const char *name,
			  struct request *q, struct message *have)
{
	bool lists = strchr(flags, 'l') != nullptr;
	bool applied = strchr(flags, 'p') != nullptr;

	if (*name != '\0') {
		q->kind = lists ? REQUEST_PLAN : REQUEST_QUERY;
		q->name = name;
		return !applied && network_is_name(name, strlen(name));
	}
	if (lists) {
		q->kind = REQUEST_LIST;
		return true;
	}
	if (strchr(flags, 'w') != nullptr && !read_stamps(q, have))
		return false;
	if (applied || q->stamps.n > 0) {
		q->kind = applied ? REQUEST_APPLIED
				  : request_kind_to_confirm(q->stamps);
		return true;
	}
	q->kind = REQUEST_MESSAGES;
	read_overtime(q->data.at, q);
	if (codec_decode(q->data.at, q->data.n, have, nullptr) != ERR_OK ||
	    have->type != MSG_HAVE)
		return false;
	q->ranges = have->have.ranges.v;
	q->range_count = have->have.ranges.n;
	return q->range_count > 0;
}

/* Parses a delegated query or request for receipts. *q points into `text` and
 * *have, which must outlive it. */
static bool parse_request(char *text, struct request *q, struct message *have)
{
	const char *flags = strstr(text, FLAGS_PREFIX) == text
				    ? strsep(&text, "\n") + strlen(FLAGS_PREFIX)
				    : "";
	uint64_t numbers[TAGS];
	char *parts[PARTS];

	if (!parse_request_flags(flags, &text, q))
		return false;
	for (int i = 0; i < PARTS; i++) {
		parts[i] = strsep(&text, "\n");
		if (parts[i] == nullptr ||
		    (i < TAGS && !decimal_read(parts[i], strlen(parts[i]),
					       INT64_MAX, &numbers[i])))
			return false;
	}
	q->deadline_ms = (int64_t)numbers[DEADLINE];
	q->expect = numbers[EXPECT];
	q->json = numbers[JSON] != 0;
	q->selection.tags = parts[TAGS];
	q->data = text_of(parts[DATA]);
	if (q->expect == 1 &&
	    (text == nullptr || strcmp(text, DELEGATION_EXPECT) != 0))
		q->expect = 0;
	return parse_subject(flags, parts[NAME], q, have);
}

/* --- dispatching a request by its prefix --- */

static bool has_hung_up(void *fd)
{
	return poll(&(struct pollfd){ .fd = *(const int *)fd }, 1, 0) > 0;
}

static int serve_query_or_receipts(const struct rpc_client *client, char *text,
				   struct buf *lines, struct buf *notice)
{
	struct message have = { 0 };
	int status = EXIT_FAILED;
	struct request q;

	if (parse_request(text, &q, &have))
		status = exit_status_of(
			rpc_ask_members(client, &q, lines, notice));
	else
		buf_str(notice, DELEGATION_MALFORMED);
	message_clear(&have);
	return status;
}

/* Serves an RPC request, and returns an enum rpc_status. Any client may abandon
 * its request by hanging up, but only root and the daemon's user thereby cancel
 * a query on the members. */
static int serve_rpc_call(struct rpc_client client, int fd, char *text,
			  struct buf *lines, struct buf *notice)
{
	const struct observer *o = &client.me->observer;
	struct rpc_request q;
	const char *fault = rpc_request_parse(text, &q);
	struct rpc_call call = { client, .request = &q };
	enum rpc_status status;

	if (q.verb != RPC_POST)
		long_line_end_turn();
	if (q.verb != RPC_QUERY)
		call.client.ctx = &fd;
	status = fault != nullptr ? rpc_fail(&call, RPC_INVALID, "%s", fault)
				  : rpc_run(&call);
	if (call.repeatable && o->is_ending(o->ctx))
		buf_str(notice, RPC_STOPPING);
	else if (status != RPC_OK)
		buf_str(notice, buf_said(&call.reason));
	buf_free(&call.reason);
	*lines = call.lines;
	return (int)status;
}

/* Any client ends its stream by hanging up, even before it is open. */
static int serve_connect(struct rpc_client client, int fd, char *text,
			 struct buf *notice)
{
	const char *name = strsep(&text, "\n"), *machine = strsep(&text, "\n");
	const char *deadline = strsep(&text, "\n");
	struct request q = { REQUEST_QUERY, name,
			     .selection = { "", machine } };
	uint64_t ms;
	enum err e;

	if (text == nullptr || !network_is_name(name, strlen(name)) ||
	    *machine == '\0' || about_name_fault(machine) != nullptr ||
	    !decimal_read(deadline, strlen(deadline), INT64_MAX / 2, &ms)) {
		buf_str(notice, DELEGATION_MALFORMED);
		return EXIT_FAILED;
	}
	q.deadline_ms = (int64_t)ms;
	client.ctx = &fd;
	e = rpc_connect(&client, q, user_describe(fd, text, strlen(text)).s,
			notice);
	return e == ERR_RESET ? EXIT_UNREACHABLE : exit_status_of(e);
}

static int serve_command(struct peer *p, const struct rpc_client *client,
			 char *text, struct buf *lines, struct buf *notice)
{
	int status = EXIT_FAILED;

	long_line_end_turn();
	if (atomic_fetch_add(&p->delegated, 1) >= REQUESTS_MAX)
		buf_str(notice, DELEGATION_BUSY);
	else if (strstr(text, INSPECT_PREFIX) == text)
		status = serve_inspection(p, text + strlen(INSPECT_PREFIX),
					  lines, notice);
	else
		status = serve_query_or_receipts(client, text, lines, notice);
	atomic_fetch_sub(&p->delegated, 1);
	return status;
}

int delegation_serve(void *ctx, char *text, int fd, struct buf *out)
{
	struct peer *p = ctx;
	struct member *me = &p->run.member;
	int owner_fd = user_is_owner(fd) ? fd : -1, status;
	struct rpc_client client = { me, nullptr, has_hung_up, &owner_fd,
				     .hang_up.fd = fd };
	SCOPED_BUF lines = {};

	if (owner_fd < 0 && me->config->control.queries != RELAY_FOR_GROUP)
		client.no_queries =
			"the daemon sends queries only for root and "
			"its own user, unless it has [control] "
			"queries = group";
	if (strstr(text, RPC_PREFIX) == text)
		status = serve_rpc_call(client, fd, text + strlen(RPC_PREFIX),
					&lines, out);
	else if (strstr(text, CONNECT_PREFIX) == text)
		status = serve_connect(client, fd,
				       text + strlen(CONNECT_PREFIX), out);
	else
		status = serve_command(p, &client, text, &lines, out);
	buf_char(out, '\n');
	buf_add(out, lines.data, lines.len);
	out->failed |= lines.failed;
	return status;
}
