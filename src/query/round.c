#include "query/round.h"

#include "io/os/clock.h"
#include "io/os/pool.h"
#include "query/print.h"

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
	struct pool *pool;
	struct task *tasks;
	struct columns columns;
	size_t total, done, ok, skipped;
};

static void work(struct job *j, struct waker *w, bool stopped)
{
	struct task *t = (struct task *)j;

	if (stopped)
		t->result.word = "unreachable";
	else
		call_member(t->caller, w, &t->result);
	atomic_store(&t->finished, true);
}

static void submit(struct round *r, const struct member_record *m)
{
	struct task *t = &r->tasks[r->total++];

	t->job.run = work;
	t->caller = &r->caller;
	t->result.member = m;
	columns_fit(&r->columns, m);
	if (pool_submit(r->pool, &t->job) != ERR_OK)
		work(&t->job, NULL, true);
}

static void report(struct round *r, struct task *t, struct buf *lines)
{
	const struct request *q = r->caller.request;
	bool ok = strcmp(t->result.word, "ok") == 0;
	bool skipped = strcmp(t->result.word, "skipped") == 0;

	t->reported = true;
	r->done++;
	r->ok += ok;
	r->skipped += skipped;
	if (q->json)
		result_json(&t->result, lines);
	else if (q->name != NULL || (!ok && !skipped))
		result_text(&t->result, r->columns, lines);
	buf_free(&t->result.output);
}

static void collect(struct round *r, const struct round_options *o,
		    struct buf *lines)
{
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

static enum err summarize(const struct round *r, bool incomplete,
			  struct buf *out)
{
	const struct request *q = r->caller.request;
	size_t asked = r->total - r->skipped;

	buf_fmt(out, "%zu of %zu member%s %s", r->ok, asked,
		asked == 1 ? "" : "s",
		q->name != NULL ? "succeeded" : "confirmed");
	if (r->skipped > 0)
		buf_fmt(out, ", %zu skipped", r->skipped);
	if (asked < q->expect)
		buf_fmt(out, "; expected at least %llu",
			(unsigned long long)q->expect);
	if (incomplete)
		buf_str(out, "; " SNAPSHOT_INCOMPLETE);
	return r->ok == asked && r->ok >= q->expect ? ERR_OK : ERR_REFUSED;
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
	};
	struct snapshot list;
	enum err e = snapshot_take(&list, &o->snapshot);

	extended.deadline_ms += ROUND_LIST_MS - clock_left(listed_by_ms);
	r.tasks = calloc(list.count + 1, sizeof *r.tasks);
	if (r.tasks == NULL)
		e = ERR_NOMEM;
	if (e == ERR_OK)
		e = pool_start(&r.pool, "ask", CALLS_MAX, list.count);
	if (e == ERR_OK) {
		sem_init(&r.caller.dials, 0, DIALS_MAX);
		for (size_t i = 0; i < list.count; i++)
			if (request_selects(q, &list.members[i]))
				submit(&r, &list.members[i]);
		collect(&r, o, lines);
		sem_destroy(&r.caller.dials);
		e = summarize(&r, list.incomplete, summary);
	} else {
		buf_fmt(summary, "no member was asked: %s",
			e == ERR_NOT_FOUND ? "no seed answers" : err_text(e));
	}
	free(r.tasks);
	snapshot_free(&list);
	return e;
}
