#include "query/round.h"

#include "io/os/clock.h"
#include "io/os/pool.h"
#include "query/receipt.h"
#include "query/sheet.h"
#include "roster/census.h"
#include "wire/machine.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define DIALS_MAX 64
#define CALLS_MAX 512 /* half of the usual limit of descriptors */
#define POLL_MS 10

struct task {
	struct job job; /* first: a job is its task */
	struct caller *caller;
	struct result result; /* owned by the worker until `finished` */
	atomic_bool finished;
	bool reported;
};

struct round {
	struct caller caller;
	const struct round_options *options;
	struct snapshot list;
	struct pool *pool;
	struct task *tasks;
	struct columns columns;
	size_t total, done, absent;
	struct tally tally;
	struct buf absent_names;
	struct replaced replaced; /* on the member that has the most */
};

static void work(struct job *j, struct waker *w, bool stopped)
{
	struct task *t = (struct task *)j;
	const struct request *q = t->caller->request;

	if (t->result.member.state == MEMBER_ABSENT &&
	    (stopped || q->name != NULL || q->applied))
		t->result.word = "absent";
	else if (q->lists)
		t->result.word = "not-started";
	else if (stopped)
		t->result.word = "unreachable";
	else if (q->applied)
		receipt_applied(t->caller, w, &t->result);
	else if (q->name != NULL)
		call_query(t->caller, w, &t->result);
	else
		receipt_collect(t->caller, w, &t->result);
	atomic_store(&t->finished, true);
}

static void submit(struct round *r, const struct member_record *m)
{
	struct task *t = &r->tasks[r->total++];

	t->job.run = work;
	t->caller = &r->caller;
	t->result.member = *m;
	if (r->caller.request->lists || pool_submit(r->pool, &t->job) != ERR_OK)
		work(&t->job, NULL, true);
}

/* Returns whether the member is a pipeline that has taken the name and the
 * address of a machine's daemon. The census has checked all other namesakes. */
static bool hides_machine(const struct round *r, const struct result *result)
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

static void report(struct round *r, struct task *t, struct buf *lines)
{
	const struct request *q = r->caller.request;
	struct result *result = &t->result;
	bool hides = hides_machine(r, result);

	if (hides && request_counts_absent(q)) {
		result->settled = false;
		result->word = "absent";
		result->member.state = MEMBER_ABSENT;
	}
	if (hides || result->member.state == MEMBER_ABSENT)
		census_add_name(&r->absent_names, &r->absent,
				result->member.about);
	t->reported = true;
	r->done++;
	tally_add(&r->tally, q, result->word);
	if (result->replaced.count > r->replaced.count)
		r->replaced = result->replaced;
	if (q->sheet)
		sheet_write(result, lines);
	if (q->sheet || request_prints(q, result->word))
		result_print(result, q->json, r->columns, lines);
	buf_free(&result->output);
	buf_free(&result->errors);
}

/* Submits the members first, so that absent machines take no thread of theirs.
 */
static void submit_all(struct round *r)
{
	const struct request *q = r->caller.request;

	for (size_t i = 0; i < r->list.count + r->list.absent; i++) {
		const struct member_record *m = &r->list.members[i];

		if (!request_selects(q, m))
			continue;
		if (m->state == MEMBER_ABSENT && !request_counts_absent(q)) {
			census_add_name(&r->absent_names, &r->absent, m->about);
			continue;
		}
		columns_fit(&r->columns, m);
		if (request_group_has(q, m))
			submit(r, m);
	}
}

static bool is_partial(const struct round *r)
{
	return r->list.doubt != NULL && !r->list.searched;
}

/* Returns whether two members hold different values. */
static bool tables_differ(const struct round *r)
{
	const struct result *first = NULL;

	for (const struct task *t = r->tasks; t < r->tasks + r->total; t++) {
		if (!t->result.has_counts)
			continue;
		first = first != NULL ? first : &t->result;
		if (memcmp(&first->total, &t->result.total, HASH_BYTES) != 0)
			return true;
	}
	return false;
}

/* If all members have succeeded, ends the sheet with any fault of the group as
 * a whole: unequal tables, or a key that no member has applied. */
static void add_shortfall(const struct round *r, struct buf *lines,
			  struct buf *summary)
{
	struct bytes rest = r->caller.request->stamps;
	struct record stamp;

	if (r->tally.ok == 0 || r->tally.ok < r->tally.asked)
		return;
	if (tables_differ(r)) {
		buf_str(lines, SHEET_UNEQUAL "\n");
		buf_str(summary, "; but not all hold the same values yet");
	}
	for (size_t i = 0; record_next(&rest, &stamp); i++) {
		if (i < APPLIED_KEYS_MAX && r->caller.applied[i])
			continue;
		buf_str(lines, SHEET_UNCOVERED "\n");
		buf_fmt(summary, "; but none has a hook for %.*s",
			(int)stamp.key.n, stamp.key.at);
		return;
	}
}

static void collect(struct round *r, struct buf *lines)
{
	const struct round_options *o = r->options;

	if (r->caller.request->sheet)
		buf_fmt(lines, "%s\n",
			is_partial(r) ? SHEET_PARTIAL : SHEET_COMPLETE);
	while (r->done < r->total) {
		(void)poll(NULL, 0, r->caller.request->lists ? 0 : POLL_MS);
		if (o->snapshot.cancelled != NULL &&
		    o->snapshot.cancelled(o->snapshot.ctx))
			pool_stop(r->pool);
		for (struct task *t = r->tasks; t < r->tasks + r->total; t++)
			if (!t->reported && atomic_load(&t->finished))
				report(r, t, lines);
		if (o->progress != NULL)
			o->progress(lines, r->done, r->total);
	}
	pool_stop(r->pool);
	pool_join(r->pool);
}

static enum err summarize(struct round *r, struct buf *out)
{
	const struct request *q = r->caller.request;
	const struct tally *t = &r->tally;

	if (!q->sheet)
		tally_text(t, q, q->name != NULL ? "succeeded" : "confirmed",
			   out);
	if (r->list.doubt != NULL)
		buf_fmt(out, "; %s", r->list.doubt);
	if (r->absent > 0)
		buf_fmt(out, "; %s%s", buf_said(&r->absent_names),
			request_counts_absent(q)
				? ""
				: " (counted only with --all)");
	if (r->replaced.count > 0)
		buf_fmt(out, "; warning: another write has replaced %.*s%s",
			(int)r->replaced.first.n, r->replaced.first.at,
			r->replaced.count > 1 ? " and other keys" : "");
	return q->sheet || request_is_met(q, t->asked, t->ok, is_partial(r))
		       ? ERR_OK
		       : ERR_REFUSED;
}

enum err round_run(const struct request *q, const struct round_options *o,
		   struct buf *lines, struct buf *summary)
{
	struct request extended = *q;
	int64_t listed_by_ms = clock_ms() + ROUND_LIST_MS;
	struct round r = {
		.caller.request = &extended,
		.caller.greeting = { o->snapshot.keys, CHANNEL_TO_PEER },
		.caller.signer = o->signer,
		.caller.dial_ms = o->snapshot.config->overlay.dial_timeout_ms,
		.options = o,
	};
	enum err e = census_take(&r.list, &o->snapshot, o->machines,
				 q->all ? CENSUS_SEARCH : CENSUS_LISTED);
	size_t count = r.list.count + r.list.absent;

	extended.deadline_ms += ROUND_LIST_MS - clock_left(listed_by_ms);
	r.tasks = calloc(count + 1, sizeof *r.tasks);
	if (r.tasks == NULL)
		e = ERR_NOMEM;
	if (e == ERR_OK && q->group == NULL &&
	    !selection_check(q->selection, &r.list, summary))
		e = ERR_RANGE;
	if (e == ERR_OK)
		e = pool_start(&r.pool, "ask", CALLS_MAX, count);
	if (e == ERR_OK) {
		sem_init(&r.caller.dials, 0, DIALS_MAX);
		sem_init(&r.caller.absent_dials, 0, DIALS_MAX);
		submit_all(&r);
		collect(&r, lines);
		if (q->applied && q->sheet)
			add_shortfall(&r, lines, summary);
		sem_destroy(&r.caller.dials);
		sem_destroy(&r.caller.absent_dials);
		e = summarize(&r, summary);
	} else if (summary->len == 0) {
		buf_fmt(summary, "no member was asked: %s", snapshot_error(e));
	}
	free(r.tasks);
	buf_free(&r.absent_names);
	snapshot_free(&r.list);
	return e;
}
