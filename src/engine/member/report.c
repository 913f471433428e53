#include "engine/member/report.h"

#include "io/log/evidence.h"
#include "io/os/clock.h"
#include "engine/member/hub/hub.h"
#include "engine/member/seeds.h"

#include <string.h>

#define NAMES_WAIT_MS 500

struct snapshot_options report_snapshot_options(const struct member *me)
{
	return (struct snapshot_options){ .config = me->config,
					  .keys = me->to_seeds.keys,
					  .log = me->log,
					  .cancelled = me->observer.is_ending,
					  .ctx = me->observer.ctx };
}

struct snapshot report_names(const struct member *me,
			     const struct prompt_request *q)
{
	struct snapshot_options o = report_snapshot_options(me);
	struct snapshot names = { 0 };

	o.deadline_ms = clock_ms() + NAMES_WAIT_MS;
	o.quiet = true;
	if (q->terminal)
		(void)!snapshot_take(&names, &o);
	return names;
}

void report_time(struct buf *b, int64_t wall_ms)
{
	/* Cut HH:MM:SS out of an ISO 8601 timestamp. */
	buf_add(b, clock_text(wall_ms).s + 11, 8);
}

static void show_neighbor(struct buf *b, const struct neighbor *v,
			  int64_t since_ms, const struct snapshot *names)
{
	const struct member_record *m = snapshot_find(names, &v->id.addr);
	struct addr_text place =
		m != nullptr ? snapshot_place(m) : addr_text(&v->id.addr);

	buf_fmt(b, "  %-21s  %-8s  since ", place.s,
		v->dialed ? "dialed" : "accepted");
	report_time(b, since_ms);
	if (v->rtt_ms < 0)
		buf_str(b, "  rtt -");
	else if (v->rtt_ms == 0)
		buf_str(b, "  rtt <1 ms");
	else
		buf_fmt(b, "  rtt %lld ms", (long long)v->rtt_ms);
	if (addr_is_relayed(&v->id.addr) && *place.s == '[')
		buf_str(b, "  relayed");
	snapshot_label(names, &v->id.addr, true, b);
}

static void append_neighbor_json(struct buf *b, const struct neighbor *v,
				 int64_t since_ms)
{
	buf_fmt(b,
		"{\"address\":\"%s\",\"incarnation\":%llu,\"dialed\":%s,"
		"\"since_ms\":%lld,\"rtt_ms\":",
		addr_text(&v->id.addr).s, (unsigned long long)v->id.incarnation,
		v->dialed ? "true" : "false", (long long)since_ms);
	if (v->rtt_ms < 0)
		buf_str(b, "null");
	else
		buf_fmt(b, "%lld", (long long)v->rtt_ms);
	if (v->release != 0)
		buf_fmt(b, ",\"release\":%u", (unsigned)v->release);
	buf_str(b, addr_is_relayed(&v->id.addr) ? ",\"relayed\":true}" : "}");
}

/* Appends the line that says that this member has no neighbors, and why. */
static void explain_no_neighbors(struct buf *b, struct member *me)
{
	const char *why = seeds_trouble(me->seeds);
	struct node_stats stats = hub_stats(me->hub);

	if (stats.no_place)
		why = "because no full member has a free place for this edge";
	else if (why != nullptr)
		why += strlen(SEEDS_ALONE);
	else if (stats.edges > 0 || keys_are_edge(me->to_peers.keys))
		why = "and no seed knows another full member";
	else
		why = "and no seed knows another peer";
	buf_fmt(b, "0 neighbors, %s\n", why);
}

/* Lists the linked edges, if there are any. They are no neighbors, so the JSON
 * lines of `peers` leave them out. */
static void show_edges(struct buf *b, struct hub *hub,
		       const struct snapshot *names)
{
	struct addr v[EDGE_SLOTS];
	size_t n = hub_edges(hub, v);

	if (n > 0)
		buf_fmt(b, "%zu of %d places for edges are used\n", n,
			EDGE_SLOTS);
	for (size_t i = 0; i < n; i++) {
		const struct member_record *m = snapshot_find(names, &v[i]);

		buf_fmt(b, "  %s",
			m != nullptr ? snapshot_place(m).s
				     : addr_text(&v[i]).s);
		snapshot_label(names, &v[i], true, b);
		buf_char(b, '\n');
	}
}

int report_peers(void *member, const struct prompt_request *q, struct buf *b)
{
	struct member *me = member;
	struct snapshot names = report_names(me, q);
	bool json = q->json;
	struct neighbor v[LINK_SLOTS];
	size_t n = hub_neighbors(me->hub, v);
	int64_t began_ms = clock_wall_ms() - clock_ms();

	if (!json && n == 0)
		explain_no_neighbors(b, me);
	else if (!json)
		buf_fmt(b, "%zu neighbor%s\n", n, n == 1 ? "" : "s");
	for (size_t i = 0; i < n; i++) {
		int64_t since_ms = began_ms + v[i].since_ms;

		if (json)
			append_neighbor_json(b, &v[i], since_ms);
		else
			show_neighbor(b, &v[i], since_ms, &names);
		buf_char(b, '\n');
	}
	if (!json)
		show_edges(b, me->hub, &names);
	snapshot_free(&names);
	return PROMPT_DONE;
}

int report_list(struct snapshot *list, bool json, struct buf *out)
{
	bool fails = snapshot_is_partial(list);

	/* A failure in JSON has room only for its reason. */
	if (!json || !fails)
		snapshot_print(list, json, out);
	if (list->doubt != nullptr)
		buf_fmt(out, "%s\n",
			json && !fails ? "{\"incomplete\":true}" : list->doubt);
	snapshot_free(list);
	return fails ? PROMPT_UNREACHABLE : PROMPT_DONE;
}

int report_members(void *member, const struct prompt_request *q,
		   struct buf *out)
{
	struct snapshot_options o = report_snapshot_options(member);
	struct snapshot list;
	enum err e;

	if (prompt_word(q).bytes > 0)
		return prompt_fail(out, PROMPT_USAGE, "usage: members [all]");
	e = snapshot_take(&list, &o);
	if (e == ERR_NOT_FOUND)
		return prompt_fail(out, PROMPT_UNREACHABLE, "no seed answers");
	if (e != ERR_OK) {
		buf_fmt(out, "no member list: %s\n", err_text(e));
		return PROMPT_FAILED;
	}
	return report_list(&list, q->json, out);
}

/* Returns the address of the member with that name, or a zero address if there
 * is none. */
static struct addr find_member(const struct member *me, const char *name,
			       size_t n)
{
	struct snapshot list =
		report_names(me, &(struct prompt_request){ .terminal = true });
	struct addr found = { 0 };

	for (size_t i = 0; i < list.count; i++)
		if (strcspn(list.members[i].about, " ") == n &&
		    memcmp(list.members[i].about, name, n) == 0)
			found = list.members[i].id.addr;
	snapshot_free(&list);
	return found;
}

int report_why(void *member, const struct prompt_request *q, struct buf *b)
{
	struct prompt_request word = prompt_word(q);
	const struct member *me = member;
	struct addr_text text;
	struct addr a = { 0 };

	if (word.bytes > 0 &&
	    !evidence_resolve(me->evidence, word.text, word.bytes, &a))
		a = find_member(me, word.text, word.bytes);
	if (addr_is_none(&a))
		return evidence_ask(me->evidence, word.text, word.bytes,
				    q->json, b);
	text = addr_text(&a);
	return evidence_ask(me->evidence, text.s, strlen(text.s), q->json, b);
}
