#include "peer/ask/relay.h"

#include "io/admin/control.h"
#include "io/net/unix_socket.h"
#include "io/os/clock.h"
#include "peer/ask/inspect.h"
#include "peer/peer.h"
#include "peer/verdict.h"
#include "query/round.h"
#include "wire/codec.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define RELAYS_MAX (CONTROL_CLIENTS_MAX / 2)
#define GRACE_MS (ROUND_LIST_MS + 2000)

enum { DEADLINE, EXPECT, JSON, TAGS, NAME, DATA, PARTS };

static void ignore_notice(void *ctx, enum notice what, const char *text)
{
	(void)ctx;
	(void)what;
	(void)text;
}

/* Returns the control socket of the daemon that --send would use, or NULL. */
static char *find_daemon(const struct options *o, struct buf *why)
{
	static struct options sender;
	struct member member = { 0 };
	struct upkeep upkeep;
	struct endpoint_options how = { .options = &sender,
					.upkeep = &upkeep,
					.notify = ignore_notice };
	char port[DECIMAL_MAX + 1] = "";
	struct endpoint *e;

	sender = *o;
	sender.send = true;
	sender.own_peer = false;
	upkeep_init(&upkeep, &member, &sender);
	e = endpoint_new(&how);
	if (e != NULL && endpoint_choose(e, why) == ERR_OK)
		(void)decimal_write(port, endpoint_daemon(e));
	else if (why->len == 0)
		buf_str(why, "cannot read the key, and no daemon relays");
	endpoint_free(e);
	upkeep_end(&upkeep);
	return *port != '\0' ? unix_socket_path(o->config.control.directory,
						"peer", port)
			     : NULL;
}

static void write_request(const struct request *q, struct buf *b)
{
	buf_fmt(b, CONTROL_RELAY "%lld\n%llu\n%d\n%s\n%s\n",
		(long long)q->deadline_ms, (unsigned long long)q->expect,
		q->json, q->tags, q->name != NULL ? q->name : "");
	if (q->name != NULL) {
		buf_add(b, q->data.at, q->data.n);
		return;
	}
	buf_str(b, "{\"type\":\"Have\",\"ranges\":[");
	for (size_t i = 0; i < q->range_count; i++) {
		const struct range *r = &q->ranges[i];

		buf_fmt(b, "%s[\"%s\",%llu,%llu,%llu]", i > 0 ? "," : "",
			addr_text(&r->run.addr).s,
			(unsigned long long)r->run.incarnation,
			(unsigned long long)r->first,
			(unsigned long long)r->last);
	}
	buf_str(b, "]}");
}

int relay_ask(const struct options *o, const struct request *q,
	      struct buf *lines, struct buf *summary)
{
	char *path = find_daemon(o, summary);
	struct buf command = { 0 };
	int status = EXIT_UNREACHABLE;
	enum err e = ERR_NOMEM;

	if (path == NULL)
		return status;
	buf_reset(summary);
	write_request(q, &command);
	if (buf_text(&command) != NULL)
		e = control_call_within(path, command.data,
					clock_left(q->deadline_ms) + GRACE_MS,
					&status, lines);
	if (e != ERR_OK || buf_text(lines) == NULL) {
		buf_fmt(summary, "no results from %s: %s", path,
			e == ERR_SYSTEM ? strerror(errno) : err_text(e));
		status = EXIT_UNREACHABLE;
	} else if (status == EXIT_USAGE) {
		buf_str(summary, "the local daemon is too old to relay");
		buf_reset(lines);
		status = EXIT_FAILED;
	} else {
		buf_add(summary, lines->data, strcspn(lines->data, "\n"));
		buf_drop(lines, summary->len + (summary->len < lines->len));
	}
	buf_free(&command);
	free(path);
	return status;
}

/* The request points into text and *have. */
static bool read_request(char *text, struct request *q, struct message *have)
{
	uint64_t numbers[TAGS];
	char *parts[PARTS];

	for (int i = 0; i < PARTS; i++) {
		parts[i] = strsep(&text, "\n");
		if (parts[i] == NULL ||
		    (i < TAGS && !decimal_read(parts[i], strlen(parts[i]),
					       INT64_MAX, &numbers[i])))
			return false;
	}
	*q = (struct request){
		.deadline_ms = (int64_t)numbers[DEADLINE],
		.expect = numbers[EXPECT],
		.json = numbers[JSON] != 0,
		.tags = parts[TAGS],
		.data = { parts[DATA], strlen(parts[DATA]) },
	};
	if (*parts[NAME] != '\0') {
		q->name = parts[NAME];
		return network_is_name(q->name, strlen(q->name));
	}
	if (codec_decode(q->data.at, q->data.n, have, NULL) != ERR_OK ||
	    have->type != MSG_HAVE)
		return false;
	q->ranges = have->have.ranges.v;
	q->range_count = have->have.ranges.n;
	return q->range_count > 0;
}

static bool is_ending(void *ctx)
{
	struct peer *p = ctx;

	return atomic_load(&p->status) >= 0;
}

int relay_serve(void *ctx, const char *text, bool owner, struct buf *out)
{
	struct peer *p = ctx;
	const struct member *me = &p->member;
	struct round_options how = {
		.snapshot = { me->config, me->to_seeds.keys, me->log, is_ending,
			    p },
		.signer = me->signer,
	};
	char *copy = strdup(text);
	struct message have = { 0 };
	struct buf lines = { 0 };
	int status = EXIT_FAILED;
	struct request q;

	if (atomic_fetch_add(&p->relays, 1) >= RELAYS_MAX)
		buf_str(out, "the daemon is relaying too many requests");
	else if (copy != NULL && strstr(copy, INSPECT_PREFIX) == copy)
		status = inspect_serve(p, copy + strlen(INSPECT_PREFIX), &lines,
				       out);
	else if (!read_request(copy, &q, &have))
		buf_str(out, "the request is malformed or too long to relay");
	else if (q.name != NULL && !owner &&
		 me->config->control.queries != RELAY_FOR_GROUP)
		buf_str(out,
			"the daemon relays queries only for root and its own "
			"user, unless it has [control] queries = group");
	else
		status = exit_status_of(round_run(&q, &how, &lines, out));
	atomic_fetch_sub(&p->relays, 1);
	buf_char(out, '\n');
	buf_add(out, lines.data, lines.len);
	out->failed |= lines.failed;
	buf_free(&lines);
	message_clear(&have);
	free(copy);
	return status;
}
