#include "deploy/keys/convert.h"

#include "deploy/pure/roles.h"
#include "io/os/clock.h"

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

/* An absent machine may have queued messages and writes, which it can deliver
 * only as a full member. */
static const char *find_obstacle(const struct inquiry *q,
				 const struct machine *m, bool force)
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
	return nullptr;
}

bool convert_choose(const struct inquiry *q, const struct arguments *a,
		    struct conversion *c)
{
	struct fleet chosen = { .count = q->fleet.count };
	size_t bytes = chosen.count * sizeof *chosen.machines;
	bool ok;

	/* The draft needs all machines, and fleet_select drops the others. */
	chosen.machines =
		memcpy(allocated(malloc(bytes + 1)), q->fleet.machines, bytes);
	ok = fleet_select(&chosen, a, "");
	for (size_t i = 0; ok && i < chosen.count; i++) {
		const struct machine *m = &chosen.machines[i];
		const char *name = m->about.name;
		const char *obstacle = find_obstacle(q, m, a->force);

		if (obstacle != nullptr)
			SAY("%s stays a full member, because it %s", name,
			    obstacle);
		else
			buf_fmt(&c->names, "%s,", name);
		c->refused += obstacle != nullptr;
	}
	free(chosen.machines);
	return ok && (!c->names.failed || FAIL("out of memory"));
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
	    !text_skip(&key, DEPLOY_SPACE) &&
	    !text_list_contains(buf_said(writers), ' ', v->writer,
				strlen(v->writer)))
		buf_fmt(writers, "%s ", v->writer);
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
		bool wrote = text_list_contains(buf_said(&writers), ' ', name,
						strlen(name));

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

bool convert_check_queues(const struct inquiry *q, const struct key_notice *n)
{
	struct key_survey s = inquiry_survey(q);
	struct machine_report r;
	bool empty = true;

	for (size_t i = 0; i < s.member_count; i++) {
		const char *name = s.members[i].about.name;

		if (!becomes_edge(n, &s.members[i]) ||
		    !survey_read_report(&s, name, &r) || !r.has_queue)
			continue;
		SAY("%s has queued messages, which an edge cannot deliver; it "
		    "keeps them, and sends them after 'rekey --full %s'",
		    name, name);
		empty = false;
	}
	return empty;
}
