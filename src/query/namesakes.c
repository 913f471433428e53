#include "query/namesakes.h"

#include "io/os/clock.h"
#include "wire/machine.h"

#include <stdlib.h>

#define RELIST_MAX_MS 60000

bool namesake_is_listed(const struct round *r, const struct member_record *m)
{
	for (size_t i = 0; i < r->list.count; i++)
		if (&r->list.members[i] != m &&
		    snapshot_by_name(&r->list.members[i], m) == 0)
			return true;
	return false;
}

bool namesake_hides_machine(const struct round *r, const struct result *result)
{
	const struct member_record *m = &result->member;

	if (!result->no_daemon || m->state == MEMBER_ABSENT ||
	    !machine_is_known(r->options->machines, m->about))
		return false;
	for (size_t i = 0; i < r->list.count + r->list.absent; i++)
		if (snapshot_by_name(&r->list.members[i], m) == 0 &&
		    (i >= r->list.count ||
		     snapshot_by_address(&r->list.members[i], m) != 0))
			return false;
	return true;
}

/* Returns whether a member has ended, and has the name of a machine that is
 * asked at another address. It was that machine's earlier run, or a pipeline
 * there. A silent one could be a clone that still runs. */
static bool has_ended(const struct round *r, const struct task *t)
{
	const struct member_record *m = &t->result.member;
	struct member_record known;

	if (t->machine || !t->result.closed ||
	    !machine_find(r->options->machines, m->about, &known))
		return false;
	for (size_t i = 0; i < r->list.count; i++)
		if (snapshot_by_address(&r->list.members[i], &known) == 0)
			return snapshot_by_name(&r->list.members[i], m) == 0 &&
			       request_selects(r->caller.request,
					       &r->list.members[i]);
	return false;
}

/* Returns whether the task is of a machine's run that does not answer. */
static bool is_silent(const struct task *t)
{
	return t->named && t->pursuit.unreached &&
	       t->listed.id.incarnation != 0;
}

/* Returns whether a daemon has answered as the next run after a silent one. */
static bool has_successor(const struct round *r, const struct task *t)
{
	for (size_t i = 0; is_silent(t) && i < r->total; i++) {
		const struct task *u = &r->tasks[i];

		if (u != t && u->finished && !u->witness &&
		    !u->result.no_daemon &&
		    u->result.previous == t->listed.id.incarnation &&
		    snapshot_by_name(&u->listed, &t->listed) == 0)
			return true;
	}
	return false;
}

bool namesake_is_pending(const struct round *r, const struct task *t)
{
	for (size_t i = 0; is_silent(t) && i < r->total; i++)
		if (!r->tasks[i].finished &&
		    snapshot_by_name(&r->tasks[i].listed, &t->listed) == 0)
			return true;
	return false;
}

bool namesake_supersedes(const struct round *r, const struct task *t)
{
	return t->pursuit.moved || has_ended(r, t) || has_successor(r, t);
}

/* Returns whether another daemon may have had the task's name at the start. */
static bool has_clone(const struct round *r, const struct task *t)
{
	for (const struct task *u = r->tasks; u < r->tasks + r->planned; u++)
		if (u != t && snapshot_by_name(&u->listed, &t->listed) == 0 &&
		    !(u->reported && u->result.no_daemon))
			return true;
	return false;
}

/* Follows a machine that is no longer listed at the task's address: it asks the
 * members of that name, and ends the task once a daemon has confirmed. */
static void follow(struct round *r, struct task *t, submitter *submit)
{
	const struct snapshot *now = &r->newer;

	if (has_successor(r, t))
		t->pursuit.moved = true;
	if (now->count == 0 || bsearch(&t->listed, now->members, now->count,
				       sizeof t->listed, snapshot_by_address))
		return;
	for (size_t i = 0; i < now->count; i++) {
		const struct member_record *m = &now->members[i];
		const struct task *u = r->tasks;

		if (snapshot_by_name(m, &t->listed) != 0 ||
		    !request_selects(r->caller.request, m))
			continue;
		while (u < r->tasks + r->total &&
		       !identity_equal(&u->listed.id, &m->id))
			u++;
		if (u == r->tasks + r->total && r->total < r->room)
			submit(r, m, false);
		else if (!has_clone(r, t) && u->reported &&
			 !u->result.no_daemon &&
			 strcmp(u->result.word, "ok") == 0)
			t->pursuit.moved = true;
	}
}

/* Returns the pause before the seeds are asked again. It grows with the wait,
 * and shrinks toward the deadline so that a late return is still found. */
static int relist_pause_ms(const struct caller *c)
{
	int ms = clock_sooner((int)(clock_ms() - c->waiting_ms),
			      clock_left(c->request->deadline_ms));

	return ms / 2 < RELIST_MS ? RELIST_MS
				  : clock_sooner(ms / 2, RELIST_MAX_MS);
}

void namesakes_follow(struct round *r, submitter *submit)
{
	const struct request *q = r->caller.request;
	struct snapshot_options how = r->options->snapshot;
	bool renews = clock_ms() >= r->relist_ms;

	if ((q->range_count == 0 && q->stamps.n == 0) ||
	    request_asks_states(q) || (!renews && r->followed == r->done))
		return;
	r->followed = r->done;
	how.quiet = true;
	how.deadline_ms = q->deadline_ms;
	for (struct task *t = r->tasks; t < r->tasks + r->total; t++) {
		if (t->finished || !t->pursuit.unreached || !t->named)
			continue;
		if (renews) {
			snapshot_free(&r->newer);
			(void)!snapshot_take(&r->newer, &how);
			r->relist_ms = clock_ms() + relist_pause_ms(&r->caller);
			renews = false;
		}
		follow(r, t, submit);
	}
}
