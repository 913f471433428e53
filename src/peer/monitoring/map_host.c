#include "peer/monitoring/map_host.h"

#include "base/utf8.h"
#include "map/map.h"
#include "engine/member/hub/hub.h"
#include "engine/member/publisher.h"
#include "engine/member/report.h"
#include "peer/monitoring/absence.h"
#include "wire/codec.h"
#include "io/transport/distance.h"

#include <ctype.h>
#include <stdlib.h>
#include <sys/param.h>

#define MESSAGES_SHOWN 50
#define TEXT_SHOWN 4096
/* How long a trace keeps asking peers that do not have the message yet. */
#define SPREAD_MS 2000

static void fill_own_view(void *ctx, const struct msg_look *m,
			  struct addr room[WANT_LIST_MAX], struct message *out)
{
	struct member *me = &((struct peer *)ctx)->run.member;
	/* This buffer is discarded, because the map requests no text fields. */
	SCOPED_BUF texts = {};

	hub_view(me->hub, m, room, out);
	if (m->edges) {
		out->view.edges.v = room + out->view.peers.n;
		out->view.edges.n =
			hub_edges(me->hub, room + out->view.peers.n);
	}
	if (me->view_values != nullptr)
		me->view_values(me->values, m, &out->view, &texts, nullptr);
}

static void append_absent_json(void *ctx, struct buf *out)
{
	struct peer *p = ctx;

	absence_append_json(p->absence, out);
}

static void append_machine_records(void *ctx, struct buf *out)
{
	struct peer *p = ctx;

	absence_append_machines(p->absence, out);
}

/* --- listing and publishing messages for the web page --- */

static void append_message_text(struct buf *b, const struct msg_message *m)
{
	size_t n = m->data_bytes;

	if (!utf8_valid((const char *)m->data, n)) {
		buf_str(b, ",\"binary\":true");
		return;
	}
	if (n > TEXT_SHOWN) {
		buf_str(b, ",\"cut\":true");
		for (n = TEXT_SHOWN; n > 0 && (m->data[n] & 0xc0) == 0x80;)
			n--; /* back up to the start of a UTF-8 character */
	}
	buf_str(b, ",\"text\":");
	buf_json(b, m->data, n);
}

static void append_message_json(struct buf *b, const struct slice *one,
				bool text)
{
	struct message m;

	if (codec_open(one->batch, one->first, &m) != ERR_OK) {
		b->failed = true;
		return;
	}
	buf_fmt(b,
		"{\"origin\":\"%s\",\"incarnation\":%llu,\"seq\":%llu,"
		"\"time\":%lld,\"size\":%zu",
		addr_text(&m.message.origin.addr).s,
		(unsigned long long)m.message.origin.incarnation,
		(unsigned long long)m.message.seq, (long long)m.message.time_ms,
		m.message.data_bytes);
	if (m.message.topic.n > 0) {
		buf_str(b, ",\"topic\":");
		buf_json(b, m.message.topic.at, m.message.topic.n);
	}
	if (text)
		append_message_text(b, &m.message);
	buf_char(b, '}');
	message_clear(&m);
}

/* A message of the history, and its place in the page's list. */
struct dated_message {
	const struct slice *message;
	int64_t time_ms;
};

/* A publisher's clock may be ahead, but no message is newer than its arrival.
 */
static struct dated_message date_message(const struct history_entry *e)
{
	struct dated_message d = { &e->v, e->wall_ms };
	struct message m;

	if (codec_open(e->v.batch, e->v.first, &m) == ERR_OK) {
		d.time_ms = MIN(d.time_ms, m.message.time_ms);
		message_clear(&m);
	}
	return d;
}

/* Messages of the same millisecond keep the history's order, reversed. */
static int compare_newest_first(const void *a, const void *b)
{
	const struct dated_message *x = a, *y = b;

	if (x->time_ms != y->time_ms)
		return x->time_ms > y->time_ms ? -1 : 1;
	return (x->message < y->message) - (x->message > y->message);
}

/* Appends the latest messages as a JSON array, newest first. The history has
 * them as they arrived, which after an absence is by publisher. */
static void append_recent_messages(void *ctx, bool texts, struct buf *out)
{
	struct peer *p = ctx;
	struct history_entry v[HISTORY_MAX];
	struct dated_message sorted[HISTORY_MAX];
	unsigned n = history_copy(&p->run.member.history, v);

	for (unsigned i = 0; i < n; i++)
		sorted[i] = date_message(&v[i]);
	qsort(sorted, n, sizeof *sorted, compare_newest_first);
	buf_char(out, '[');
	for (unsigned i = 0; i < n && i < MESSAGES_SHOWN; i++) {
		buf_str(out, i > 0 ? "," : "");
		append_message_json(out, sorted[i].message, texts);
	}
	buf_char(out, ']');
	for (unsigned i = 0; i < n; i++)
		batch_release(v[i].v.batch);
}

static enum err publish_message(void *ctx, const void *data, size_t n,
				struct range *said)
{
	struct peer *p = ctx;

	return publisher_send(&p->run.member,
			      &(struct line){ .text = data, .bytes = n }, false,
			      said);
}

/* --- tracing a message's route --- */

int tracer_follow(struct peer *p, const struct range *said, bool json,
		  struct buf *out)
{
	const struct msg_look what = { .names_message = true,
				       .origin = said->run,
				       .seq = said->first };
	enum err e = map_print_trace(p->map, &what,
				     SPREAD_MS + distance_ms(DISTANCE_ACK),
				     json, out);

	if (e == ERR_OK)
		return EXIT_DONE;
	buf_fmt(out, "%s\n",
		e == ERR_NOT_FOUND ? "no peer holds that message any more"
		: e == ERR_FULL    ? "too many traces are running; try again"
				   : err_text(e));
	return EXIT_FAILED;
}

int tracer_show(struct peer *p, const char *hex, size_t digits, bool json,
		struct buf *out)
{
	struct slice found;
	struct hash id;
	char lower[HASH_HEX];
	size_t n;
	enum err e;

	if (keys_are_edge(p->run.member.to_peers.keys)) {
		buf_str(out, MAP_EDGE_CANNOT_TRACE "\n");
		return EXIT_FAILED;
	}
	for (n = 0; n < digits && n < sizeof lower; n++)
		lower[n] = (char)tolower((unsigned char)hex[n]);
	e = hub_find(p->run.member.hub, lower, n, &found, &id);
	if (e == ERR_OK) {
		struct range said = { found.batch->run, found.first,
				      found.first };

		batch_release(found.batch);
		return tracer_follow(p, &said, json, out);
	}
	buf_fmt(out, "%s\n",
		e == ERR_RANGE       ? "ambiguous id; give more digits"
		: e == ERR_NOT_FOUND ? "no such message"
				     : err_text(e));
	return EXIT_FAILED;
}

enum err peer_network_start(struct peer *p)
{
	const struct map_host host = { .ctx = p,
				       .to_peers = p->run.member.to_peers,
				       .to_seeds = p->run.member.to_seeds,
				       .config = &p->run.member.config,
				       .view = fill_own_view,
				       .messages = append_recent_messages,
				       .absent = p->absence != nullptr
							 ? append_absent_json
							 : nullptr,
				       .machines = append_machine_records,
				       .figures = report_figures,
				       .say = publish_message };

	return map_new(&p->map, &host);
}
