#include "io/os/pool.h"

#include "sockets.h"

#include <sys/resource.h>
#include <sys/wait.h>

#define JOBS_MAX 512

/* What the jobs of one test did. */
struct record {
	struct pool *pool;
	struct mutex mu;
	struct cond changed;
	int order[JOBS_MAX];
	size_t ran, stopped, running, most;
	bool open; /* the gate jobs wait at */
};

struct task {
	struct job job;
	struct record *record;
	int number;
	bool at_gate, until_woken;
};

static void note_end(struct record *r)
{
	mutex_lock(&r->mu);
	r->running--;
	cond_broadcast(&r->changed);
	mutex_unlock(&r->mu);
}

static void run_task(struct job *j, struct waker *w, bool stopped)
{
	struct task *t = (struct task *)j;
	struct record *r = t->record;

	mutex_lock(&r->mu);
	if (stopped) {
		r->stopped++;
		mutex_unlock(&r->mu);
		assert_null(w);
		free(t);
		return;
	}
	r->order[r->ran++] = t->number;
	if (++r->running > r->most)
		r->most = r->running;
	cond_broadcast(&r->changed);
	while (t->at_gate && !r->open)
		cond_wait(&r->changed, &r->mu);
	mutex_unlock(&r->mu);
	if (t->until_woken && waker_sleep(w, SOON) != ERR_STOPPED)
		abort();
	note_end(r);
	free(t);
}

static int open_record(void **state)
{
	struct record *r = calloc(1, sizeof *r);

	if (r == NULL)
		return -1;
	mutex_init(&r->mu);
	cond_init(&r->changed);
	*state = r;
	return 0;
}

static void end(struct record *r)
{
	pool_stop(r->pool);
	pool_join(r->pool);
	r->pool = NULL;
}

static int close_record(void **state)
{
	struct record *r = *state;

	if (r->pool != NULL)
		end(r);
	cond_destroy(&r->changed);
	mutex_destroy(&r->mu);
	free(r);
	return 0;
}

static struct task *task_new(struct record *r, int number)
{
	struct task *t = calloc(1, sizeof *t);

	assert_non_null(t);
	t->job.run = run_task;
	t->record = r;
	t->number = number;
	return t;
}

/* Tasks with the numbers from .. to - 1. */
static void submit(struct record *r, int from, int to)
{
	for (int i = from; i < to; i++)
		assert_ok(pool_submit(r->pool, &task_new(r, i)->job));
}

static void wait_running(struct record *r, size_t n)
{
	int64_t until_ms = SOON;

	mutex_lock(&r->mu);
	while (r->running != n)
		assert_true(cond_wait_until(&r->changed, &r->mu, until_ms));
	mutex_unlock(&r->mu);
}

/* All at a gate; as many as may run do when it returns. */
static void submit_at_gate(struct record *r, int n, size_t may_run)
{
	r->open = false;
	for (int i = 0; i < n; i++) {
		struct task *t = task_new(r, i);

		t->at_gate = true;
		assert_ok(pool_submit(r->pool, &t->job));
	}
	wait_running(r, may_run);
}

static void open_gate(struct record *r)
{
	mutex_lock(&r->mu);
	r->open = true;
	cond_broadcast(&r->changed);
	mutex_unlock(&r->mu);
}

#define POOL_TEST(name) TEST_WITH(name, open_record, close_record)

POOL_TEST(as_many_run_at_once_as_are_allowed)
{
	struct record *r = *state;

	assert_ok(pool_start(&r->pool, "four", 4, 100));
	submit_at_gate(r, 20, 4);
	assert_int_equal(pool_busy(r->pool), 20);
	open_gate(r);
	EVENTUALLY(pool_busy(r->pool) == 0);
	assert_int_equal(r->ran, 20);
	assert_int_equal(r->most, 4);
}

/* One is left, and keeps the order. */
POOL_TEST(with_a_lower_limit_the_others_leave)
{
	struct record *r = *state;

	assert_ok(pool_start(&r->pool, "many", 4, 100));
	submit_at_gate(r, 4, 4);
	pool_limit(r->pool, 1, 100);
	submit(r, 4, 60);
	open_gate(r);
	EVENTUALLY(pool_busy(r->pool) == 0);
	r->most = 0;
	submit(r, 60, 100);
	EVENTUALLY(pool_busy(r->pool) == 0);
	assert_int_equal(r->most, 1);
	assert_int_equal(r->ran, 100);
	for (int i = 4; i < 100; i++)
		assert_int_equal(r->order[i], i);
}

POOL_TEST(with_a_higher_limit_the_order_stays)
{
	struct record *r = *state;

	assert_ok(pool_start(&r->pool, "higher", 1, 10));
	submit_at_gate(r, 1, 1);
	submit(r, 1, 4);
	pool_limit(r->pool, 2, 10);
	submit(r, 4, 5);
	EVENTUALLY(pool_busy(r->pool) == 1);
	for (int i = 0; i < 5; i++)
		assert_int_equal(r->order[i], i);
	open_gate(r);
}

POOL_TEST(workers_come_with_work_and_leave_when_idle)
{
	struct record *r = *state;
	size_t before = thread_count_before();
	int64_t start_ms;

	assert_ok(pool_start(&r->pool, "idle", 8, 100));
	assert_int_equal(thread_count(), before);
	for (int i = 0; i < 10; i++) { /* the same one */
		submit(r, i, i + 1);
		EVENTUALLY(pool_busy(r->pool) == 0);
		assert_int_equal(thread_count(), before + 1);
	}
	start_ms = clock_ms();
	submit_at_gate(r, 8, 8);
	open_gate(r);
	EVENTUALLY(thread_count() == before);
	assert_true(clock_ms() >= start_ms + POOL_IDLE_MS);
	submit(r, 0, 1);
	EVENTUALLY(pool_busy(r->pool) == 0);
	end(r);
	assert_int_equal(r->ran, 19);
	EVENTUALLY(thread_count() == before);
}

POOL_TEST(a_full_queue_refuses)
{
	struct record *r = *state;
	struct task *extra = task_new(r, 9);

	assert_ok(pool_start(&r->pool, "full", 1, 2));
	submit_at_gate(r, 1, 1);
	submit(r, 1, 3);
	assert_int_equal(pool_submit(r->pool, &extra->job), ERR_FULL);
	open_gate(r);
	EVENTUALLY(pool_busy(r->pool) == 0);
	assert_ok(pool_submit(r->pool, &extra->job));
	EVENTUALLY(pool_busy(r->pool) == 0);
	assert_int_equal(r->ran, 4);
}

POOL_TEST(a_stop_wakes_who_runs_and_frees_who_waits)
{
	struct record *r = *state;
	struct task *late = task_new(r, 9);

	assert_ok(pool_start(&r->pool, "stop", 3, 100));
	for (int i = 0; i < 3; i++) {
		struct task *t = task_new(r, i);

		t->until_woken = true;
		assert_ok(pool_submit(r->pool, &t->job));
	}
	wait_running(r, 3);
	submit(r, 3, 10);
	pool_stop(r->pool);
	assert_int_equal(pool_submit(r->pool, &late->job), ERR_STOPPED);
	free(late);
	end(r);
	assert_int_equal(r->ran, 3);
	assert_int_equal(r->stopped, 7);
	assert_int_equal(r->running, 0);
}

static void *submit_many(void *arg)
{
	submit(arg, 0, 100);
	return NULL;
}

POOL_TEST(many_may_submit_at_once)
{
	struct record *r = *state;
	pthread_t t[4];

	assert_ok(pool_start(&r->pool, "many", 6, JOBS_MAX));
	for (size_t i = 0; i < COUNT_OF(t); i++)
		assert_ok(thread_start(&t[i], submit_many, r, "submitter"));
	for (size_t i = 0; i < COUNT_OF(t); i++)
		thread_join(t[i]);
	EVENTUALLY(pool_busy(r->pool) == 0);
	assert_int_equal(r->ran, 400);
	assert_true(r->most <= 6);
}

/* In a process of its own, of a user that may have one thread only. */
static void submit_without_threads(void)
{
	struct rlimit one = { 1, 1 };
	struct task t = { .job = { .run = run_task } };
	struct pool *p;

	if (geteuid() == 0 && setresuid(65534, 65534, 65534) != 0)
		_exit(77);
	if (setrlimit(RLIMIT_NPROC, &one) != 0 ||
	    pool_start(&p, "poor", 2, 10) != ERR_OK)
		_exit(77);
	if (pool_submit(p, &t.job) != ERR_SYSTEM || pool_busy(p) != 0)
		_exit(1);
	pool_stop(p);
	pool_join(p);
	_exit(0);
}

POOL_TEST(without_a_thread_the_job_stays_with_the_caller)
{
	int status = 0;
	pid_t pid = fork();

	if (pid == 0)
		submit_without_threads();
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFEXITED(status));
	if (WEXITSTATUS(status) == 77)
		skip();
	assert_int_equal(WEXITSTATUS(status), 0);
}

struct joiner {
	struct job job;
	struct pool *pool;
	atomic_bool has_joined;
};

static void join_own_pool(struct job *j, struct waker *w, bool stopped)
{
	struct joiner *joiner = (struct joiner *)j;

	(void)w;
	(void)stopped;
	pool_join(joiner->pool);
	joiner->has_joined = true;
}

static bool is_third_time(void *count)
{
	return ++*(int *)count == 3;
}

static void sleep_until_woken(struct job *j, struct waker *w, bool stopped)
{
	(void)j;
	if (!stopped && waker_sleep(w, SOON) != ERR_STOPPED)
		abort();
}

TEST(a_job_may_join_its_own_pool)
{
	size_t before = thread_count_before();
	struct job other = { .run = sleep_until_woken };
	struct joiner joiner = { .job.run = join_own_pool };

	assert_int_equal(pool_start(&joiner.pool, "test", 2, 0), ERR_OK);
	assert_int_equal(pool_submit(joiner.pool, &other), ERR_OK);
	assert_int_equal(pool_submit(joiner.pool, &joiner.job), ERR_OK);
	EVENTUALLY(joiner.has_joined && thread_count() == before);
}

TEST(a_wait_ends_with_the_jobs_or_when_it_gives_up)
{
	struct job job = { .run = sleep_until_woken };
	struct pool *pool;
	int asked = 0;

	assert_int_equal(pool_start(&pool, "test", 1, 1), ERR_OK);
	assert_true(pool_wait(pool, is_third_time, &asked));
	assert_int_equal(pool_submit(pool, &job), ERR_OK);
	assert_false(pool_wait(pool, is_third_time, &asked));
	assert_int_equal(asked, 3);
	pool_stop(pool);
	assert_true(pool_wait(pool, NULL, NULL));
	assert_int_equal(pool_busy(pool), 0);
	pool_join(pool);
}

static bool count_check(void *count)
{
	++*(int *)count;
	return false;
}

TEST(a_wait_sleeps_until_its_deadline)
{
	struct job job = { .run = sleep_until_woken };
	int64_t end_ms = clock_ms() + 500;
	struct pool *pool;
	int checks = 0;

	assert_int_equal(pool_start(&pool, "test", 1, 1), ERR_OK);
	assert_int_equal(pool_submit(pool, &job), ERR_OK);
	assert_false(pool_wait_until(pool, end_ms, count_check, &checks));
	assert_true(clock_ms() >= end_ms);
	assert_in_range(checks, 0, 40);
	pool_join(pool);
}
