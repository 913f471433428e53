#include "peer/cmd/doctor/doctor_edges.h"

#include "core/slot_set.h"
#include "engine/roster/census.h"
#include "wire/machine.h"

#include <string.h>

bool doctor_is_older(const char *version, const char *floor)
{
	return *version >= '0' && *version <= '9' &&
	       strverscmp(version, floor) < 0;
}

static bool is_edge(const struct member_answer *a)
{
	return addr_is_edge(&a->member->id.addr);
}

static bool is_too_old(const struct member_answer *a)
{
	return a->is_daemon && doctor_is_older(a->version, EDGE_FLOOR);
}

static bool refuses_this_edge(const struct findings *f,
			      const struct member_answer *a)
{
	return f->on_edge && !is_edge(a) && a->error == ERR_KEY;
}

bool doctor_edges_explain(const struct findings *f,
			  const struct member_answer *a)
{
	return machine_is_clone(a->member) || refuses_this_edge(f, a);
}

/* The names of some members, and their number. */
struct named {
	struct buf names;
	size_t count;
};

static void name_if(bool is_case, struct named *n,
		    const struct member_answer *a)
{
	if (is_case)
		census_append_member_name(&n->names, &n->count, "", a->member);
}

/* Adds a finding if there are such members, and frees their names. */
static void report(struct findings *f, enum finding kind, const char *what,
		   const char *cure, struct named *n)
{
	if (n->count > 0)
		findings_add(f, kind, "edges", cure, "%s (%zu): %s", what,
			     n->count, buf_said(&n->names));
	buf_free(&n->names);
}

static void judge_places(struct findings *f, size_t edges, size_t servers)
{
	size_t places = servers * EDGE_SLOTS;

	if (servers == 0)
		findings_add(f, FINDING_WRONG, "edges",
			     "start or upgrade a server's daemon",
			     "no full member that answers can serve edges");
	else if (f->on_edge)
		return; /* it has not counted the other edges */
	else if (edges > places)
		findings_add(f, FINDING_WRONG, "edges", "add a server",
			     "%zu edges are live, but the full members have "
			     "only %zu places",
			     edges, places);
	else if (edges > places - EDGE_SLOTS)
		findings_add(f, FINDING_NOTE, "edges", "add a server",
			     "if one full member fails, %zu of %zu edges have "
			     "no link",
			     edges - (places - EDGE_SLOTS), edges);
	else
		findings_add(f, FINDING_OK, "edges", nullptr,
			     "%zu of %zu places are used, so any one full "
			     "member may fail",
			     edges, places);
}

void doctor_look_at_edges(struct findings *f, const struct member_answer *v,
			  size_t n)
{
	struct named newer = {}, unlinked = {}, old = {}, refusing = {},
		     cloned = {};
	size_t edges = 0, servers = 0;

	for (size_t i = 0; i < n; i++)
		edges += is_edge(&v[i]) && !machine_is_clone(v[i].member);
	if (edges == 0 && !f->on_edge)
		return;
	for (size_t i = 0; i < n; i++) {
		const struct member_answer *a = &v[i];
		/* An edge's own status has said more about it. */
		bool is_other_edge = is_edge(a) && !f->on_edge && a->is_daemon;

		servers += !is_edge(a) && a->is_daemon && !is_too_old(a);
		name_if(is_other_edge && a->newer > 0, &newer, a);
		name_if(is_other_edge && a->neighbors == 0, &unlinked, a);
		name_if(!is_edge(a) && is_too_old(a), &old, a);
		name_if(refuses_this_edge(f, a), &refusing, a);
		name_if(machine_is_clone(a->member), &cloned, a);
	}
	report(f, FINDING_WRONG, "with a key that two machines use",
	       "give each machine its own invitation; if one is not yours, "
	       "exclude that name",
	       &cloned);
	report(f, FINDING_WRONG, "with newer values than their full member",
	       NEWER_CURE, &newer);
	report(f, FINDING_NOTE, "without a link",
	       "run " PEER_COMMAND " doctor there", &unlinked);
	report(f, FINDING_NOTE, "full members that are too old for edges",
	       "upgrade them to " EDGE_FLOOR " or later", &old);
	report(f, FINDING_NOTE, "full members that refuse this edge's key",
	       "they are older than " EDGE_FLOOR ", and so too old for edges, "
	       "or have another network key",
	       &refusing);
	judge_places(f, edges, servers);
}
