#include "peer/console/console.h"

#include "base/ascii.h"
#include "engine/delivery/format.h"
#include "engine/hooks/check.h"
#include "engine/member/hub/hub.h"
#include "engine/member/hub/hub_publishers.h"
#include "engine/member/publisher.h"
#include "engine/member/reach.h"
#include "engine/member/report.h"
#include "engine/member/seeds.h"
#include "peer/cmd/doctor/doctor.h"
#include "peer/console/console_holders.h"
#include "peer/console/console_names.h"
#include "peer/console/console_values.h"
#include "peer/monitoring/map_host.h"
#include "peer/stdio/output.h"
#include "engine/posts/collector/collector.h"
#include "engine/posts/collector/collector_report.h"
#include "engine/posts/queues.h"
#include "engine/roster/snapshot.h"
#include "engine/values/machines.h"
#include "wire/codec.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TEXT_SHOWN 200 /* bytes of a message in the list of `2` */
#define ID_SHOWN 12    /* hex digits: enough for `get` */
#define PREFIX_MIN 6

/* names: NULL for the format that scripts parse, without name and topic. */
static void show_message(struct buf *b, const struct history_entry *e,
			 const struct snapshot *names)
{
	const struct batch *of = e->v.batch;
	uint64_t seq = e->v.first;
	struct plain_text topic = batch_topic(of, seq);
	struct message m;
	size_t n, shown;
	const uint8_t *data = codec_data(of, seq, &n, &m);

	buf_str(b, "  ");
	report_time(b, e->wall_ms);
	buf_fmt(b, "  %-8s  %s", e->sent ? "sent" : "received",
		addr_text(&of->run.addr).s);
	snapshot_label(names, &of->run.addr, false, b);
	buf_fmt(b, "  seq %llu  %.*s  hops %u  ", (unsigned long long)seq,
		ID_SHOWN, hash_text(batch_id(of, seq)).s, (unsigned)of->hops);
	if (names != NULL && topic.n > 0)
		buf_fmt(b, "[%.*s]  ", (int)topic.n, topic.at);
	shown = n < TEXT_SHOWN ? n : TEXT_SHOWN;
	if (data != NULL)
		buf_visible(b, data, shown);
	buf_str(b, shown < n ? "...\n" : "\n");
	message_clear(&m);
}

static int show_messages(void *ctx, const struct prompt_request *q,
			 struct buf *b)
{
	struct peer *p = ctx;
	struct snapshot names = report_names(&p->run.member, q);
	struct history_entry v[HISTORY_MAX];
	unsigned n = history_copy(&p->run.member.history, v);

	if (!q->json)
		buf_fmt(b, "%u message%s\n", n, n == 1 ? "" : "s");
	for (unsigned i = 0; i < n; i++) {
		if (q->json) {
			output_json(b, &v[i].v, v[i].v.batch->hops);
			buf_fmt(b, ",\"sent\":%s}\n",
				v[i].sent ? "true" : "false");
		} else {
			show_message(b, &v[i], q->terminal ? &names : NULL);
		}
		batch_release(v[i].v.batch);
	}
	snapshot_free(&names);
	return EXIT_DONE;
}

/* Takes "-t TOPIC " off the text; -t "" names none. Returns like topic_fault.
 */
static const char *take_topic(struct line *l)
{
	const char *at = l->text, *end = at + l->bytes, *blank;

	if (l->bytes < 3 || memcmp(at, "-t ", 3) != 0)
		return NULL;
	for (at += 3; at < end && *at == ' ';)
		at++;
	blank = memchr(at, ' ', (size_t)(end - at));
	if (blank == NULL || blank + 1 == end)
		return "usage: send -t TOPIC TEXT";
	*l = (struct line){ .text = blank + 1,
			    .bytes = (size_t)(end - blank - 1),
			    .topic = { at, (size_t)(blank - at) } };
	if (l->topic.n != 2 || memcmp(at, "\"\"", 2) != 0)
		return topic_fault(at, l->topic.n);
	l->topic.n = 0;
	return NULL;
}

static int do_send(void *ctx, const struct prompt_request *q, struct buf *b)
{
	struct peer *p = ctx;
	struct line line = { .text = q->text, .bytes = q->bytes };
	const char *why;
	struct range said;
	enum err e;

	if (q->bytes == 0)
		return prompt_fail(b, EXIT_USAGE, "usage: send TEXT");
	why = take_topic(&line);
	if (why != NULL) {
		buf_fmt(b, "not sent: %s\n", why);
		return EXIT_USAGE;
	}
	e = publisher_send(&p->run.member, &line, true, &said);
	if (e == ERR_TOO_LONG)
		buf_fmt(b, "not sent: %zu bytes, at most %llu are allowed\n",
			line.bytes,
			(unsigned long long)
				p->run.member.config->gossip.data_max);
	else if (e == ERR_FULL)
		buf_str(b, "not sent: unacknowledged messages fill half of the "
			   "store\n");
	else if (e != ERR_OK)
		buf_fmt(b, "not sent: %s\n", err_text(e));
	else if (!q->json && !hub_wait_neighbor(p->run.member.hub, 0))
		buf_str(b, "no neighbors yet: the message is kept for them\n");
	return e == ERR_OK ? EXIT_DONE : EXIT_FAILED;
}

static int show_found(struct buf *b, const struct slice *found,
		      const struct hash *id, bool json)
{
	struct message m;
	size_t n;
	const uint8_t *data;

	if (json) {
		output_json(b, found, OUTPUT_NO_HOPS);
		buf_str(b, "}\n");
		return EXIT_DONE;
	}
	data = codec_data(found->batch, found->first, &n, &m);
	if (data == NULL)
		return prompt_fail(b, EXIT_FAILED, "out of memory");
	buf_fmt(b, "%s from %s, seq %llu, %zu bytes\n", hash_text(*id).s,
		addr_text(&found->batch->run.addr).s,
		(unsigned long long)found->first, n);
	buf_visible(b, data, n);
	buf_char(b, '\n');
	message_clear(&m);
	return EXIT_DONE;
}

/* Copies the word in lower case. Returns false if it is no id or id prefix. */
static bool take_id(const struct prompt_request *q, char id[HASH_HEX])
{
	for (size_t i = 0; i < q->bytes; i++) {
		char c = ascii_lower(q->text[i]);

		if (memchr("0123456789abcdef", c, 16) == NULL)
			return false;
		if (i < HASH_HEX)
			id[i] = c;
	}
	return q->bytes >= PREFIX_MIN && q->bytes <= HASH_HEX;
}

static int get_message(struct peer *p, const struct prompt_request *q,
		       const char *digits, struct buf *b)
{
	struct slice found;
	struct hash id;
	int status;
	enum err e;

	e = hub_find(p->run.member.hub, digits, q->bytes, &found, &id);
	if (e == ERR_OK) {
		status = show_found(b, &found, &id, q->json);
		batch_release(found.batch);
		return status;
	}
	if (e == ERR_RANGE)
		buf_str(b, "ambiguous id; give more digits\n");
	else if (e == ERR_NOT_FOUND && q->bytes < HASH_HEX)
		buf_str(b, "no such value or message here; give a whole id of "
			   "32 digits to ask the neighbors\n");
	else
		buf_str(b, "no such message\n");
	return EXIT_FAILED;
}

/* Answers a word that is no id. A pipeline holds no values, so there a word
 * without a dot is a mistyped id. */
static int get_value(struct peer *p, const struct prompt_request *q,
		     struct buf *b)
{
	if (p->run.member.values != NULL ||
	    memchr(q->text, '.', q->bytes) != NULL)
		return console_get(p, q, true, b);
	buf_fmt(b,
		"this peer holds no values, and a message id has %d to %d hex "
		"digits\n",
		PREFIX_MIN, HASH_HEX);
	return EXIT_USAGE;
}

/* Shows the message with this id, or else the value with this key. */
static int do_get(void *ctx, const struct prompt_request *all, struct buf *b)
{
	const struct prompt_request q = prompt_word(all);
	struct buf value = { 0 };
	char digits[HASH_HEX];
	int status;

	if (q.bytes == 0)
		return prompt_fail(b, EXIT_USAGE, "usage: get KEY, or get ID");
	if (!take_id(&q, digits))
		return get_value(ctx, &q, b);
	status = get_message(ctx, &q, digits, b);
	if (status != EXIT_DONE &&
	    console_get(ctx, &q, false, &value) == EXIT_DONE) {
		buf_free(b);
		*b = value;
		return EXIT_DONE;
	}
	buf_free(&value);
	return status;
}

static int show_trace(void *ctx, const struct prompt_request *all,
		      struct buf *b)
{
	const struct prompt_request q = prompt_word(all);
	char digits[HASH_HEX];

	if (!take_id(&q, digits)) {
		buf_fmt(b,
			"usage: trace ID, with %d to %d hex digits as "
			"`messages` lists them\n",
			PREFIX_MIN, HASH_HEX);
		return EXIT_USAGE;
	}
	return tracer_show(ctx, digits, q.bytes, q.json, b);
}

/* Lists the members; with the word "all", also the absent machines. */
static int show_members(void *ctx, const struct prompt_request *q,
			struct buf *b)
{
	const struct prompt_request word = prompt_word(q);
	struct peer *p = ctx;
	struct value_result r;
	struct snapshot list;

	if (!is_same_word("all", word.text, word.bytes))
		return report_members(ctx, q, b);
	r = machines_census(&p->run.member, CENSUS_VERIFY, &list);
	list.for_terminal = q->terminal;
	if (r.status == VALUE_OK)
		return report_list(&list, q->json, b);
	buf_fmt(b, "cannot list the known machines: %s\n", r.reason);
	return EXIT_UNREACHABLE;
}

/* Shows this peer's line of the member list, without asking a seed. */
static int show_self(void *ctx, const struct prompt_request *q, struct buf *b)
{
	const struct peer *p = ctx;
	struct member_record self = { .id = hub_self(p->run.member.hub),
				      .state = MEMBER_LISTED };

	(void)snprintf(self.about, sizeof self.about, "%s",
		       seeds_about(p->run.member.seeds));
	snapshot_print(&(struct snapshot){ .members = &self, .count = 1 },
		       q->json, b);
	if (q->json && !b->failed && seeds_refusals(p->run.member.seeds) > 0) {
		b->len -= strlen("}\n");
		buf_fmt(b, ",\"key_refusals\":%" PRIu64 "}\n",
			seeds_refusals(p->run.member.seeds));
	}
	return EXIT_DONE;
}

/* Forgets a machine that has lost the network key. */
static int retire(void *ctx, const struct prompt_request *q, struct buf *b)
{
	const struct prompt_request word = prompt_word(q);
	char name[ABOUT_NAME_MAX + 1];
	struct value_result r;

	(void)snprintf(name, sizeof name, "%.*s", (int)word.bytes, word.text);
	if (*name == '\0' || about_name_fault(name) != NULL)
		return PROMPT_USAGE;
	r = machines_forget(&((const struct peer *)ctx)->run.member, name, true);
	if (r.status == VALUE_OK || r.status == VALUE_MISSING)
		return EXIT_DONE;
	return prompt_fail(b, EXIT_FAILED, r.reason);
}

/* The operand is an age in ms. */
static int show_publishers(void *ctx, const struct prompt_request *q,
			   struct buf *b)
{
	uint64_t age_ms;

	if (!decimal_read(q->text, q->bytes, UINT32_MAX, &age_ms))
		return PROMPT_USAGE;
	hub_list_publishers(((struct peer *)ctx)->run.member.hub,
			    (int64_t)age_ms, b);
	buf_char(b, '\n');
	return EXIT_DONE;
}

static int manage_posts(void *ctx, const struct prompt_request *q, struct buf *b)
{
	return post_queues_command(&((struct peer *)ctx)->run.member, q, b);
}

static int set_log_level(void *ctx, const struct prompt_request *q,
			 struct buf *b)
{
	const struct peer *p = ctx;

	return prompt_loglevel(p->run.member.log, q, b);
}

static int leave(void *ctx, const struct prompt_request *q, struct buf *b)
{
	(void)q;
	(void)b;
	peer_finish(ctx, EXIT_DONE);
	return PROMPT_LEAVE;
}

static int show_failed_commands(void *ctx, const struct prompt_request *q,
				struct buf *b)
{
	const struct peer *p = ctx;

	(void)q;
	if (p->hooks != NULL)
		commands_check_own(&p->run.member, b);
	collector_check(p->run.member.config, b);
	return EXIT_DONE;
}

static int show_lost_files(void *ctx, const struct prompt_request *q,
			   struct buf *b)
{
	const struct peer *p = ctx;

	(void)q;
	collector_report_losses(p->run.member.config, b);
	return EXIT_DONE;
}

static int show_failed_http(void *ctx, const struct prompt_request *q,
			    struct buf *b)
{
	const struct peer *p = ctx;

	(void)q;
	if (p->lacks_http)
		buf_fmt(b, "%s\n", p->run.member.config->http.listen);
	return EXIT_DONE;
}

/* Serves `deploy check`. The copy of the settings outlasts a reload. */
static int show_faults(void *ctx, const struct prompt_request *q, struct buf *b)
{
	const struct member *me = &((const struct peer *)ctx)->run.member;
	const struct identity self = hub_self(me->hub);
	struct config *c = malloc(sizeof *c);

	if (c == NULL)
		return prompt_fail(b, EXIT_FAILED, err_text(ERR_NOMEM));
	*c = *me->config;
	doctor_faults(c, &self.addr,
		      is_same_word("releases", q->text, q->bytes) ? me->content
								  : NULL,
		      is_same_word("seeds", q->text, q->bytes), b);
	free(c);
	return EXIT_DONE;
}

const struct prompt_command console_commands[] = {
	{ "peers", "1, peers",
	  "list the neighbors: address, direction, start, round-trip time",
	  report_peers },
	{ "messages", "2, messages", "list recent messages, newest last",
	  show_messages },
	{ "exit", "3, exit", "leave the network (also leave, quit, Ctrl-C)",
	  leave },
	{ "send", "send TEXT",
	  "publish TEXT to all peers; with a topic: send -t TOPIC TEXT",
	  do_send },
	{ "get", "get ID", "show a message by its id or an id prefix", do_get },
	{ "put", "put KEY TEXT", "set a value on all machines", console_put },
	{ "get", "get KEY", "show a value", do_get },
	{ "delete", "delete KEY", "delete a value on all machines",
	  console_delete },
	{ "values", "values [PAT]",
	  "list the values that match the patterns, as in: values app.>",
	  console_values },
	{ "rerun", "rerun [PAT]",
	  "run the value hook again; with @failed, the kept messages",
	  console_rerun },
	{ "complete", "complete",
	  "declare that a new table has all values that can be restored",
	  console_complete },
	{ "owner", "owner", "show the owners whose keys this machine may write",
	  console_owner },
	{ "trace", "trace ID", "show the path of a message, with arrival times",
	  show_trace },
	{ "members", "members", "list all members of the network",
	  show_members },
	{ "members", "members all", "also list the machines that are absent",
	  show_members },
	{ "self", "self", "show this peer's name, address, start and tags",
	  show_self },
	{ "identity", "identity",
	  "show this machine's line for the list of reserved names",
	  console_identity },
	{ "reserved", "reserved", "check the list of reserved names",
	  console_reserved },
	{ "status", "status", "print all counters as one line of JSON",
	  report_status },
	{ "posts", "posts",
	  "list the queues of posts; also posts drop and posts move",
	  manage_posts },
	{ "posts", "posts arrivals",
	  "show each sender's last post: posts arrivals [NAME]",
	  manage_posts },
	{ "posts", "posts show",
	  "print a queue's first 100 posts: posts show NAME MACHINE",
	  manage_posts },
	{ "posts", "posts skip",
	  "give up a queue's first file: posts skip NAME/ MACHINE",
	  manage_posts },
	{ "why", "why ADDRESS",
	  "show a peer's history and why its link closed; or give a name",
	  report_why },
	{ "loglevel", "loglevel [L]",
	  "show or set the log level: error, warn, info or debug",
	  set_log_level },
	{ "reload", "reload",
	  "request a reload of the configuration and the keys, like SIGHUP",
	  prompt_reload },
	{ "reach", NULL, NULL, reach_report },
	{ "forget-excluded", NULL, NULL, retire },
	{ "publishers", NULL, NULL, show_publishers },
	{ "faults", NULL, NULL, show_faults },
	{ "key-status", NULL, NULL, report_keys },
	{ DOCTOR_FAILED_KEYS, NULL, NULL, console_failed_keys },
	{ DOCTOR_STUCK_FILES, NULL, NULL, console_stuck_files },
	{ DOCTOR_NEWER_VALUES, NULL, NULL, console_newer_values },
	{ DOCTOR_LARGEST, NULL, NULL, console_largest },
	{ DOCTOR_MOVED_FILES, NULL, NULL, console_moved_files },
	{ DOCTOR_DROPPED_WRITES, NULL, NULL, console_dropped_writes },
	{ DOCTOR_NAMES, NULL, NULL, console_check_names },
	{ "holder", NULL, NULL, console_holder },
	{ "vouch", NULL, NULL, console_vouch },
	{ "state-dir", NULL, NULL, console_state_dir },
	{ DOCTOR_OWNER, NULL, NULL, console_check_owner },
	{ DOCTOR_FAILED_COMMANDS, NULL, NULL, show_failed_commands },
	{ DOCTOR_LOST_FILES, NULL, NULL, show_lost_files },
	{ DOCTOR_FAILED_HTTP, NULL, NULL, show_failed_http },
	{ "1", NULL, NULL, report_peers },
	{ "2", NULL, NULL, show_messages },
	{ "3", NULL, NULL, leave },
	{ "leave", NULL, NULL, leave },
	{ "quit", NULL, NULL, leave },
	{ NULL, NULL, NULL, NULL },
};

bool console_line(struct peer *p, const char *line, size_t n)
{
	struct buf b = { 0 };
	struct prompt_request q = { line, n, .terminal = isatty(p->out_fd) };
	int status = prompt_run_request(console_commands, p, q, &b);

	if (b.len > 0 || b.failed)
		output_text(p->output, &b);
	buf_free(&b);
	return status != PROMPT_LEAVE;
}
