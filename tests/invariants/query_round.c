/* Invariants of a round. The thread that runs the round checks them, and reads
 * a task's result only after its worker has finished. */
#include "invariant.h"

#include "engine/query/namesakes.h"
#include "engine/query/narrow.h"
#include "wire/machine.h"

#include <string.h>

WRAP(round_run);
WRAP(census_for_one_machine);
WRAP(namesake_hides_machine);
WRAP(namesake_remember_winner);
WRAP(namesakes_cancel_superseded);

/* A second count of the results that this thread's round has reported. */
static _Thread_local struct recount {
	const struct request *original;
	const struct member_task *reporting;
	bool hides_machine;
	struct tally tally;
	size_t unchanged;
} recount;

enum err __wrap_round_run(const struct request *q,
			  const struct round_options *o, struct buf *lines,
			  struct buf *summary)
{
	/* A request has the subject of its kind, and no other. */
	INVARIANT((q->name != NULL) == request_is_query(q));
	INVARIANT((q->range_count > 0) == (q->kind == REQUEST_MESSAGES));
	if (q->kind == REQUEST_WRITES || q->kind == REQUEST_FILES)
		INVARIANT(q->stamps.n > 0 &&
			  q->kind == request_kind_to_confirm(q->stamps));
	else
		INVARIANT(q->stamps.n == 0 || q->kind == REQUEST_APPLIED);
	if (q->kind == REQUEST_POSTS)
		INVARIANT(q->name != NULL &&
			  strcmp(q->name, CONFIG_QUERY_PING) == 0);
	INVARIANT(q->result_table || !request_wants_receipts(q));
	/* A round asks no member to keep a connection, because it closes all
	 * that it opens. It gets at most one member list from its caller. */
	INVARIANT(!q->keeps_call);
	INVARIANT(q->call == NULL || !q->dialed);
	if (q->list != NULL && !q->for_program)
		INVARIANT(!q->keeps_list);
	/* With --all or --machine, each round counts the absent anew. */
	if (o->findings != NULL && request_counts_absent(q))
		INVARIANT(o->findings->absent == 0);
	/* Only the first round of a wait warns about the seeds. */
	if (o->findings != NULL && q->group != NULL)
		INVARIANT(o->snapshot.quiet);
	recount = (struct recount){ .original = q };
	return __real_round_run(q, o, lines, summary);
}

/* A census after a narrow one repeats no warning about the seeds. */
bool __wrap_census_for_one_machine(struct snapshot *out,
				   const struct request *q,
				   struct snapshot_options *how,
				   struct bytes machines, enum err *e)
{
	bool taken = __real_census_for_one_machine(out, q, how, machines, e);

	INVARIANT(!taken || how->quiet);
	return taken;
}

/* A round calls this function first for each result that it reports. */
bool __wrap_namesake_hides_machine(struct query_round *r,
				   const struct member_task *t)
{
	const struct request *q = r->caller.request;
	const struct member_result *result = &t->result;

	INVARIANT(!t->witness && (!t->unlisted || result->answered));
	INVARIANT(result->fixed_address ==
		  (!t->machine && request_wants_receipts(q)));
	if (result->outcome == OUTCOME_UNREACHABLE)
		INVARIANT(t->dial_status.unreached);
	if (request_only_lists(q) && q->call == NULL) {
		INVARIANT(result->settled ==
			  (result->outcome == OUTCOME_SKIPPED));
		INVARIANT(result->settled == result->no_daemon);
	}
	recount.reporting = t;
	recount.hides_machine = __real_namesake_hides_machine(r, t);
	return recount.hides_machine;
}

/* A task's flags agree with the member list and the known machines. */
static void check_task(const struct query_round *r, const struct member_task *t)
{
	struct member_record known;
	bool named =
		machine_find(r->options->machines, t->listed.about, &known);

	INVARIANT(t->finished && !t->reported);
	INVARIANT(t->named == named);
	INVARIANT(t->machine == (named && snapshot_compare_addresses(
						  &t->listed, &known) == 0));
	INVARIANT(named || !t->dial_status.moved);
	if (t->unlisted)
		return;
	INVARIANT(t->witness != request_selects(r->caller.request, &t->listed));
	INVARIANT(t->listed.state == MEMBER_ABSENT ||
		  snapshot_find(&r->list, &t->listed.id.addr) != NULL);
}

static void check_report(const struct query_round *r,
			 const struct member_task *t)
{
	const struct request *q = r->caller.request;
	const struct member_result *result = &t->result;

	/* A machine that runs only pipelines may yet return at any address. */
	if (recount.hides_machine && request_counts_absent(q))
		INVARIANT(!result->settled && !result->fixed_address);
	/* A closed port excuses no known machine, and no missing receipt. */
	if (result->closed)
		INVARIANT(!t->machine && !request_wants_receipts(q));
	if (result->outcome == OUTCOME_ABSENT)
		INVARIANT(result->member.state == MEMBER_ABSENT);
	INVARIANT(result->list_ms == r->list_ms);
	INVARIANT(result->replaced.count <= r->findings->replaced.count);
	tally_add(&recount.tally, q, result->outcome);
	recount.unchanged += result->unchanged;
}

/* A round calls this function once for each task, after any report. */
void __wrap_namesake_remember_winner(const struct query_round *r,
				     const struct member_task *t)
{
	check_task(r, t);
	if (recount.reporting == t)
		check_report(r, t);
	__real_namesake_remember_winner(r, t);
}

/* A round of all members times its census, and does not charge a command for
 * it. If no time is left to wait for states, the round is a final check. */
static void check_times(const struct query_round *r)
{
	const struct request *q = r->caller.request;

	if (q->call == NULL && q->list == NULL)
		INVARIANT(q->keeps_list == (r->list_ms == 0));
	if (!q->for_program && r->list_ms > 0)
		INVARIANT(q->deadline_ms > recount.original->deadline_ms);
	if (request_asks_states(q) && q->repeat_until_ms != 0)
		INVARIANT(q->repeat_until_ms >= r->caller.waiting_ms);
}

/* After each pass over the tasks, the round's counters match a recount. */
void __wrap_namesakes_cancel_superseded(struct query_round *r)
{
	size_t done = 0;

	for (size_t i = 0; i < r->total; i++)
		done += r->tasks[i].reported;
	INVARIANT(r->done == done);
	INVARIANT(done < r->total || r->caller.holders == 0);
	INVARIANT(r->unchanged == recount.unchanged);
	INVARIANT(memcmp(&r->tally, &recount.tally, sizeof r->tally) == 0);
	if (r->caller.request->group == NULL)
		check_times(r);
	__real_namesakes_cancel_superseded(r);
}
