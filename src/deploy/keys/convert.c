#include "deploy/keys/convert.h"

#include "deploy/pure/roles.h"
#include "io/os/clock.h"
#include "wire/key_scope.h"

#include <strings.h>

/* What counts as "lately": long enough for a weekly job. */
constexpr int64_t LATELY_MS = 8 * INT64_C(86400000);

/* The report of a seed's host says so only while that seed runs. */
static bool is_seed_host(const struct config *c, const char *name)
{
	for (size_t i = 0; i < c->seed_count; i++)
		if (strcasecmp(c->seeds[i].host, name) == 0)
			return true;
	return false;
}

static bool is_listed(struct buf *names, const char *name)
{
	return text_list_contains(buf_said(names), ' ', name, strlen(name));
}

static void add_name(struct buf *names, const char *name)
{
	if (!is_listed(names, name))
		buf_fmt(names, "%s ", name);
}

/* Lists the writer of a key that is private to another machine. A new edge
 * keeps such a write in values.dropped, where a thief would find it. */
static void note_private_writer(void *writers, const struct seedpeer_value *v)
{
	if (key_is_private_to_another(v->key, v->writer))
		add_name(writers, v->writer);
}

/* An older server takes no edge, so the edges would be cut off whenever the
 * other servers fail. An older agent does not report whether a seed runs. */
static bool check_servers(const struct inquiry *q)
{
	struct key_survey s = inquiry_survey(q);
	struct machine_report r;

	for (size_t i = 0; i < s.member_count; i++) {
		const struct machine *m = &s.members[i];
		const char *name = m->about.name;

		if (!m->absent && survey_read_report(&s, name, &r) &&
		    !r.knows_edges &&
		    (!addr_is_relayed(&m->address) ||
		     is_seed_host(&q->store.config, name)))
			return FAIL("%s may be a server, and runs an older "
				    "release, which refuses edges; upgrade it "
				    "first, or add --force",
				    name);
	}
	return true;
}

/* An absent machine may have queued messages and writes, which it can deliver
 * only as a full member. */
static const char *find_obstacle(const struct inquiry *q,
				 const struct machine *m,
				 struct buf *private_writers, bool force)
{
	struct key_survey s = inquiry_survey(q);
	const char *name = m->about.name;
	struct machine_report r;

	/* Until a converted machine is back, it is listed as a full member. */
	if (m->edge || notice_marks_edge(s.notice, name))
		return nullptr;
	if (is_seed_host(&q->store.config, name))
		return "is the host of a seed";
	if (roles_obstacle(&s, name) != nullptr)
		return roles_obstacle(&s, name);
	if (!survey_read_report(&s, name, &r))
		return "has no working agent";
	if (m->absent && !force)
		return "is absent; repeat this when it is back, or add --force";
	if (is_listed(private_writers, name) && !force)
		return "has written private keys of other machines, and would "
		       "keep a copy; write or delete those here, or add "
		       "--force";
	return nullptr;
}

bool convert_choose(const struct inquiry *q, const struct arguments *a,
		    struct conversion *c)
{
	struct fleet chosen = { .count = q->fleet.count };
	size_t bytes = chosen.count * sizeof *chosen.machines;
	SCOPED_BUF writers = {};
	bool ok;

	/* The draft needs all machines, and fleet_select drops the others. */
	chosen.machines =
		memcpy(allocated(malloc(bytes + 1)), q->fleet.machines, bytes);
	ok = fleet_select(&chosen, a, "") && (a->force || check_servers(q)) &&
	     network_ok(seedpeer_list(q->fleet.peer,
				      EDGE_SPACE "> file~" EDGE_SPACE ">",
				      note_private_writer, &writers));
	for (size_t i = 0; ok && i < chosen.count; i++) {
		const struct machine *m = &chosen.machines[i];
		const char *name = m->about.name;
		const char *obstacle = find_obstacle(q, m, &writers, a->force);

		if (obstacle != nullptr)
			SAY("%s stays a full member, because it %s", name,
			    obstacle);
		else
			buf_fmt(&c->names, "%s,", name);
		c->refused += obstacle != nullptr;
	}
	free(chosen.machines);
	return ok &&
	       (!(c->names.failed || writers.failed) || FAIL("out of memory"));
}

static bool becomes_edge(const struct key_notice *n, const struct machine *m)
{
	const struct key_entry *e =
		key_list_find(&n->machines, m->about.name, nullptr);

	return e != nullptr && e->edge && !m->edge;
}

/* Adds the writer of a recent value to a list with spaces. An agent's values do
 * not count, because it goes on writing them. */
static void note_writer(void *writers, const struct seedpeer_value *v)
{
	const char *key = v->key;

	if ((int64_t)v->version > clock_wall_ms() - LATELY_MS &&
	    !text_skip(&key, DEPLOY_SPACE))
		add_name(writers, v->writer);
}

/* `runs` has the address and the start of each run that has published. The
 * address finds a machine's earlier runs, and the start finds one that has
 * moved. */
static bool has_published(const char *runs, const struct machine *m)
{
	struct addr_text address = addr_text(&m->address);

	return text_list_contains(runs, ' ', address.s, strlen(address.s)) ||
	       text_list_contains(runs, ' ', m->since, strlen(m->since));
}

static void warn_of_activity(const struct fleet *f, const struct key_notice *n)
{
	char command[sizeof "publishers " + DECIMAL_MAX], *runs = nullptr;
	SCOPED_BUF writers = {};

	FORMAT(command, "publishers %" PRId64, LATELY_MS);
	if (!network_ok(seedpeer_ask(f->peer, command, &runs)) ||
	    !network_ok(
		    seedpeer_list(f->peer, "> file~>", note_writer, &writers)))
		SAY("cannot tell which of them publish or write: %s",
		    error_text());
	for (struct machine *m = f->machines; m < f->machines + f->count; m++) {
		const char *name = m->about.name;
		bool published = runs != nullptr && has_published(runs, m);
		bool wrote = is_listed(&writers, name);

		if (becomes_edge(n, m) && (published || wrote))
			SAY("warning: programs on %s have lately %s%s%s, which "
			    "an edge refuses; they must post instead",
			    name, published ? "published messages" : "",
			    published && wrote ? " and " : "",
			    wrote ? "written values or files" : "");
	}
	free(runs);
}

void convert_announce(const struct inquiry *q, const struct key_notice *n)
{
	const struct fleet *f = &q->fleet;
	size_t count = 0;

	for (struct machine *m = f->machines; m < f->machines + f->count; m++)
		if (becomes_edge(n, m)) {
			SAY("%s becomes an edge", m->about.name);
			count++;
		}
	if (count > 0)
		warn_of_activity(f, n);
}

/* Returns the report of a new edge, and an empty one for other machines. */
static struct machine_report report_of_new_edge(const struct key_survey *s,
						const struct key_notice *n,
						const struct machine *m)
{
	struct machine_report r = {};

	if (becomes_edge(n, m))
		survey_read_report(s, m->about.name, &r);
	return r;
}

const char *convert_find_queue(const struct key_survey *s,
			       const struct key_notice *n)
{
	for (size_t i = 0; i < s->member_count; i++)
		if (report_of_new_edge(s, n, &s->members[i]).has_queue)
			return s->members[i].about.name;
	return nullptr;
}

bool convert_check_leftovers(const struct inquiry *q,
			     const struct key_notice *n)
{
	struct key_survey s = inquiry_survey(q);
	bool none = true;

	for (size_t i = 0; i < s.member_count; i++) {
		const struct machine *m = &s.members[i];
		struct machine_report r = report_of_new_edge(&s, n, m);

		if (r.has_queue)
			SAY("%s has queued messages, which an edge cannot "
			    "deliver; it keeps them, and sends them after "
			    "'rekey --full %s'",
			    r.name, r.name);
		if (r.has_dropped)
			SAY("%s keeps writes in values.dropped, which may be "
			    "secret and exist nowhere else; run 'doctor' there",
			    r.name);
		none &= !r.has_queue && !r.has_dropped;
	}
	return none;
}
