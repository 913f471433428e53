#include "deploy/pure/roles.h"

struct assignment {
	const struct key_survey *s;
	const struct role_order *order;
	uint64_t since_ms;
	struct key_notice *draft;
};

static bool is_listed(const char *list, const char *name)
{
	return list != nullptr &&
	       text_list_contains(list, ',', name, strlen(name));
}

/* Returns the i-th notice whose marks count, or NULL to skip it. The first is
 * this machine's. It has taken over or lifted the marks of each notice whose
 * pass it lists, so a seed that offers an old notice demotes nobody. */
static const struct key_notice *counting_notice(const struct key_survey *s,
						size_t i)
{
	const struct key_notice *n = i == 0 ? s->notice : &s->offered[i - 1];

	return i == 0 || !notice_follows(s->notice, n) ? n : nullptr;
}

/* With NULL for `name`, returns whether the notices mark any name. */
static bool notices_say_edge(const struct key_survey *s, const char *name)
{
	for (size_t i = 0; i <= s->offered_count; i++) {
		const struct key_notice *n = counting_notice(s, i);

		if (n != nullptr && notice_marks_edge(n, name))
			return true;
	}
	return false;
}

/* Returns whether the name was a full member's at --since, with this machine
 * key unless that is NULL. */
static bool was_full(const struct key_survey *s, const char *name,
		     const char *key, uint64_t since_ms)
{
	const struct key_entry *e =
		known_last_key_before(s->known, name, since_ms);

	return e != nullptr && !e->edge &&
	       (key == nullptr || strcmp(e->key, key) == 0);
}

/* Returns the machine key for which the draft has a line, or NULL. */
static const char *drafted_key(const struct assignment *a, const char *name)
{
	const struct key_entry *line =
		key_list_find(&a->draft->machines, name, nullptr);

	return line != nullptr ? line->key : nullptr;
}

static bool reports_say_edge(const struct assignment *a, const char *name)
{
	bool full = was_full(a->s, name, drafted_key(a, name), a->since_ms);

	return key_list_has_edge(&a->s->known->all, name,
				 full ? a->since_ms : UINT64_MAX);
}

/* A full member's address prevails over an edge's with the same name, which a
 * thief may have registered. */
static bool members_say_edge(const struct key_survey *s, const char *name)
{
	bool edge = false;

	for (size_t i = 0; i < s->member_count; i++) {
		if (strcmp(s->members[i].about.name, name) != 0)
			continue;
		if (!s->members[i].edge)
			return false;
		edge = true;
	}
	return edge;
}

static bool network_has_edges(const struct key_survey *s)
{
	for (size_t i = 0; i < s->member_count; i++)
		if (s->members[i].edge)
			return true;
	return notices_say_edge(s, nullptr) ||
	       key_list_has_edge(&s->known->all, nullptr, UINT64_MAX);
}

/* With NULL for `key`, any entry of that name counts. */
static bool is_recorded(const struct key_survey *s, const char *name,
			const char *key)
{
	return key_list_find(&s->known->all, name, key) != nullptr ||
	       key_list_find(&s->notice->machines, name, key) != nullptr ||
	       key_list_find(&s->notice->excluded, name, key) != nullptr;
}

static bool is_known(const struct key_survey *s, const char *name)
{
	return survey_member(s, name) != nullptr ||
	       is_recorded(s, name, nullptr);
}

/* A key that was never reported, which only --keep can add, may be that of a
 * box that was invited but never online. Such a box often takes the name of the
 * dead or stolen machine that it replaces. */
static bool may_be_invited(const struct assignment *a, const char *name)
{
	const struct machine *m = survey_member(a->s, name);

	return !is_recorded(a->s, name, drafted_key(a, name)) &&
	       (m == nullptr ||
		(m->absent && is_recorded(a->s, name, nullptr)));
}

static bool is_edge(const struct assignment *a, const char *name)
{
	const struct key_survey *s = a->s;

	if (strcmp(name, s->name) == 0 || is_listed(a->order->full, name))
		return false;
	return is_listed(a->order->edges, name) || notices_say_edge(s, name) ||
	       reports_say_edge(a, name) || members_say_edge(s, name) ||
	       (may_be_invited(a, name) && network_has_edges(s));
}

static bool has_entry(const struct key_notice *n, const char *name)
{
	return key_list_find(&n->machines, name, nullptr) != nullptr ||
	       key_list_find(&n->excluded, name, nullptr) != nullptr;
}

static void mark_if_left_out(const struct assignment *a, const char *name)
{
	struct key_entry mark = { .key = NO_PUBLIC_KEY, .edge = true };

	FORMAT(mark.name, "%s", name);
	if (!has_entry(a->draft, name) && is_edge(a, name))
		key_list_add(&a->draft->excluded, &mark);
}

static void mark_left_out_of_list(const struct assignment *a,
				  const struct key_list *l)
{
	for (size_t i = 0; i < l->count; i++)
		if (l->at[i].edge)
			mark_if_left_out(a, l->at[i].name);
}

/* The list of known machines ends with the network key, and a member can be
 * forgotten. So only the notice remembers an edge that it leaves out. */
static void mark_left_out_edges(const struct assignment *a)
{
	const struct key_survey *s = a->s;

	for (size_t i = 0; i <= s->offered_count; i++) {
		const struct key_notice *n = counting_notice(s, i);

		if (n == nullptr)
			continue;
		mark_left_out_of_list(a, &n->excluded);
		mark_left_out_of_list(a, &n->machines);
	}
	mark_left_out_of_list(a, &s->known->all);
	for (size_t i = 0; i < s->member_count; i++)
		if (s->members[i].edge)
			mark_if_left_out(a, s->members[i].about.name);
}

static bool check_full_names(const struct assignment *a)
{
	char name[ABOUT_NAME_MAX + 1];
	size_t n;

	for (const char *at = a->order->full; at != nullptr && *at != '\0';
	     at += n + (at[n] == ',')) {
		n = strcspn(at, ",");
		FORMAT(name, "%.*s", (int)n, at);
		if (!is_known(a->s, name) && !has_entry(a->draft, name))
			return FAIL("--full: no machine is named %s; "
				    "'machines' lists them",
				    name);
	}
	return true;
}

bool roles_assign(const struct key_survey *s, const struct role_order *o,
		  uint64_t since_ms, struct key_notice *n)
{
	const struct assignment a = { s, o, since_ms, n };

	for (size_t i = 0; i < n->machines.count; i++)
		n->machines.at[i].edge = is_edge(&a, n->machines.at[i].name);
	for (size_t i = 0; i < n->excluded.count; i++)
		n->excluded.at[i].edge = is_edge(&a, n->excluded.at[i].name);
	mark_left_out_edges(&a);
	return check_full_names(&a);
}

void roles_list_demotions(const struct key_survey *s,
			  const struct role_order *o, uint64_t since_ms,
			  const struct key_notice *n, struct buf *doubts)
{
	for (size_t i = 0; i < n->machines.count; i++) {
		const struct key_entry *e = &n->machines.at[i];

		if (e->edge && !is_listed(o->edges, e->name) &&
		    was_full(s, e->name, nullptr, since_ms))
			buf_fmt(doubts,
				"%s has had the network key, but may be an "
				"edge now, so it would lose that key; to "
				"prevent that, add --full %s\n",
				e->name, e->name);
	}
}

const char *roles_obstacle(const struct key_survey *s, const char *name)
{
	struct machine_report r;
	bool reported = survey_read_report(s, name, &r);

	if (strcmp(name, s->name) == 0 || r.runs_seed)
		return "runs a seed";
	return reported && !r.knows_edges ? "has an agent of an older release"
					  : nullptr;
}

size_t roles_merge_addresses(struct machine *sorted, size_t count)
{
	size_t kept = 0;

	for (const struct machine *m = sorted; m < sorted + count; m++) {
		struct machine *last = kept > 0 ? &sorted[kept - 1] : nullptr;

		if (last == nullptr || last->edge == m->edge ||
		    strcmp(last->about.name, m->about.name) != 0 ||
		    strcmp(last->since, m->since) != 0)
			sorted[kept++] = *m;
		else
			last->edge = false;
	}
	return kept;
}
