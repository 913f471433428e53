#include "query/round.h"

#include "io/os/clock.h"
#include "io/os/pool.h"
#include "query/print.h"
#include "query/receipt.h"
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
	struct result result; /* the worker's until `finished` */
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
	size_t total, done, ok, skipped, timeouts, absent;
	struct buf absent_names;
	struct replaced replaced; /* on the member that has the most */
};

static void work(struct job *j, struct waker *w, bool stopped)
{
	struct task *t = (struct task *)j;
	const struct request *q = t->caller->request;

	if (t->result.member.state == MEMBER_ABSENT &&
	    (stopped || q->name != NULL))
		t->result.word = "absent";
	else if (stopped)
		t->result.word = "unreachable";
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
	columns_fit(&r->columns, m);
	if (pool_submit(r->pool, &t->job) != ERR_OK)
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
	bool hides = hides_machine(r, result), ok, skipped;

	if (hides && q->all) {
		result->word = "absent";
		result->member.state = MEMBER_ABSENT;
	}
	if (hides || result->member.state == MEMBER_ABSENT)
		census_add_name(&r->absent_names, &r->absent,
				result->member.about);
	ok = strcmp(result->word, "ok") == 0;
	skipped = strcmp(result->word, "skipped") == 0;
	t->reported = true;
	r->done++;
	r->ok += ok;
	r->skipped += skipped;
	r->timeouts += strcmp(result->word, "timeout") == 0;
	if (result->replaced.count > r->replaced.count)
		r->replaced = result->replaced;
	if (q->json)
		result_json(result, lines);
	else if (q->name != NULL || (!ok && !skipped))
		result_text(result, r->columns, lines);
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
		if (q->all || m->state != MEMBER_ABSENT)
			submit(r, m);
		else
			census_add_name(&r->absent_names, &r->absent, m->about);
	}
}

static void collect(struct round *r, struct buf *lines)
{
	const struct round_options *o = r->options;

	while (r->done < r->total) {
		(void)poll(NULL, 0, POLL_MS);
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
	size_t asked = r->total - r->skipped;
	bool partial = r->list.doubt != NULL && !r->list.searched;

	buf_fmt(out, "%zu of %zu member%s %s", r->ok, asked,
		asked == 1 ? "" : "s",
		q->name != NULL ? "succeeded" : "confirmed");
	if (r->skipped > 0)
		buf_fmt(out, ", %zu skipped", r->skipped);
	if (asked < request_minimum(q))
		buf_fmt(out, "; expected at least %llu",
			(unsigned long long)request_minimum(q));
	if (r->timeouts > 0 && q->no_cancel)
		buf_fmt(out, ", %zu may still be running", r->timeouts);
	if (r->list.doubt != NULL)
		buf_fmt(out, "; %s", r->list.doubt);
	if (r->absent > 0)
		buf_fmt(out, "; %s%s", buf_said(&r->absent_names),
			q->all ? "" : " (counted only with --all)");
	if (r->replaced.count > 0)
		buf_fmt(out, "; warning: another write has replaced %.*s%s",
			(int)r->replaced.first.n, r->replaced.first.at,
			r->replaced.count > 1 ? " and other keys" : "");
	return request_is_met(q, asked, r->ok, partial) ? ERR_OK : ERR_REFUSED;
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
	if (e == ERR_OK)
		e = pool_start(&r.pool, "ask", CALLS_MAX, count);
	if (e == ERR_OK) {
		sem_init(&r.caller.dials, 0, DIALS_MAX);
		sem_init(&r.caller.absent_dials, 0, DIALS_MAX);
		submit_all(&r);
		collect(&r, lines);
		sem_destroy(&r.caller.dials);
		sem_destroy(&r.caller.absent_dials);
		e = summarize(&r, summary);
	} else {
		buf_fmt(summary, "no member was asked: %s", snapshot_error(e));
	}
	free(r.tasks);
	buf_free(&r.absent_names);
	snapshot_free(&r.list);
	return e;
}
