#include "io/os/pool.h"

#include "io/os/clock.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

struct worker {
	struct pool *pool;
	struct worker *next;  /* (q) */
	struct worker *below; /* (q) idle for longer, while this one is idle */
	struct job *job;      /* (q) handed to it, NULL: none */
	struct cond more;     /* it came, or the end */
	pthread_t thread;     /* (q) */
	struct waker waker;
};

/* (q) mu, which is queue.mu of the lock order; (c) constant */
struct pool {
	const char *name; /* (c) */
	struct mutex mu;
	size_t threads_max, queue_max; /* (q) */
	struct cond gone;              /* a worker left, or a job ended */
	struct job *first;             /* (q) waiting */
	size_t queued, running;        /* (q) */
	size_t workers;                /* (q) threads */
	struct worker *alive;          /* (q) */
	struct worker *idle;  /* (q) the last to become so first: only as many
			       * stay as are needed */
	struct worker *ended; /* (q) the one nobody has joined yet */
	bool stopped;         /* (q) */
	bool orphaned;        /* (q) a job has called pool_join */
};

enum err pool_start(struct pool **out, const char *name, size_t threads_max,
		    size_t queue_max)
{
	struct pool *p = calloc(1, sizeof *p);

	if (p == NULL)
		return ERR_NOMEM;
	p->name = name;
	p->threads_max = threads_max;
	p->queue_max = queue_max;
	mutex_init(&p->mu);
	cond_init(&p->gone);
	*out = p;
	return ERR_OK;
}

/* More than there may be by now. */
static bool surplus_locked(const struct pool *p) NEEDS(p->mu)
{
	return p->workers > p->threads_max;
}

/* Waits to be handed a job, for POOL_IDLE_MS at most. */
static void idle_locked(struct pool *p, struct worker *w) NEEDS(p->mu)
{
	int64_t deadline_ms = clock_ms() + POOL_IDLE_MS;
	bool in_time = true;

	LL_PREPEND2(p->idle, w, below);
	while (w->job == NULL && !p->stopped && in_time && !surplus_locked(p))
		in_time = cond_wait_until(&w->more, &p->mu, deadline_ms);
	if (w->job == NULL)
		LL_DELETE2(p->idle, w, below);
}

/* The next job, or NULL when the worker should leave. */
static struct job *take_locked(struct pool *p, struct worker *w) NEEDS(p->mu)
{
	struct job *j = p->first;

	if (w->job == NULL && j != NULL && !surplus_locked(p)) {
		DL_DELETE(p->first, j);
		p->queued--;
		p->running++;
		return j;
	}
	if (w->job == NULL)
		idle_locked(p, w);
	j = w->job;
	w->job = NULL;
	return j;
}

static void worker_free(struct worker *w)
{
	cond_destroy(&w->more);
	waker_destroy(&w->waker);
	free(w);
}

static void worker_join(struct worker *w)
{
	if (w == NULL)
		return;
	thread_join(w->thread);
	worker_free(w);
}

/* Takes w off the list and makes it the one to be joined; the one that was
 * that before is handed back. */
static struct worker *leave_locked(struct pool *p, struct worker *w)
	NEEDS(p->mu)
{
	struct worker *before = p->ended;

	LL_DELETE(p->alive, w);
	p->ended = w;
	p->workers--;
	cond_broadcast(&p->gone);
	return before;
}

static void pool_free(struct pool *p)
{
	cond_destroy(&p->gone);
	mutex_destroy(&p->mu);
	free(p);
}

static void *worker_main(void *arg)
{
	struct worker *w = arg, *before;
	struct pool *p = w->pool;
	struct job *j;
	bool orphaned;

	mutex_lock(&p->mu);
	while ((j = take_locked(p, w)) != NULL) {
		bool stopped = p->stopped;

		mutex_unlock(&p->mu);
		j->run(j, stopped ? NULL : &w->waker, stopped);
		mutex_lock(&p->mu);
		p->running--;
		cond_broadcast(&p->gone);
	}
	before = leave_locked(p, w);
	orphaned = p->orphaned;
	mutex_unlock(&p->mu);
	/* Each that ends joins the one that ended before it, so that one is
	 * left for pool_join. The pool itself may be gone by now. */
	worker_join(before);
	if (orphaned) {
		pthread_detach(pthread_self());
		worker_free(w);
		pool_free(p);
	}
	return NULL;
}

/* A new worker, which begins with that job; NULL: with the first that waits. */
static enum err hire_locked(struct pool *p, struct job *j) NEEDS(p->mu)
{
	struct worker *w = calloc(1, sizeof *w);
	enum err e;

	if (w == NULL)
		return ERR_SYSTEM;
	w->pool = p;
	w->job = j;
	waker_init(&w->waker);
	cond_init(&w->more);
	e = thread_start(&w->thread, worker_main, w, p->name);
	if (e != ERR_OK) {
		int saved = errno;

		worker_free(w);
		errno = saved;
		return e;
	}
	LL_PREPEND(p->alive, w);
	p->workers++;
	p->running += j != NULL;
	return ERR_OK;
}

static enum err submit_locked(struct pool *p, struct job *j) NEEDS(p->mu)
{
	struct worker *w = p->idle;
	bool is_next = p->first == NULL;

	if (p->stopped)
		return ERR_STOPPED;
	if (w != NULL) {
		LL_DELETE2(p->idle, w, below);
		w->job = j;
		p->running++;
		cond_signal(&w->more);
		return ERR_OK;
	}
	if (p->workers < p->threads_max &&
	    hire_locked(p, is_next ? j : NULL) == ERR_OK && is_next)
		return ERR_OK;
	/* Failing to hire matters only when nobody else would do it. */
	if (p->workers == 0)
		return ERR_SYSTEM;
	if (p->queued >= p->queue_max)
		return ERR_FULL;
	DL_APPEND(p->first, j);
	p->queued++;
	return ERR_OK;
}

enum err pool_submit(struct pool *p, struct job *j)
{
	enum err e;

	mutex_lock(&p->mu);
	e = submit_locked(p, j);
	mutex_unlock(&p->mu);
	return e;
}

static void wake_idle_locked(struct pool *p) NEEDS(p->mu)
{
	struct worker *w;

	LL_FOREACH2 (p->idle, w, below)
		cond_signal(&w->more);
}

void pool_limit(struct pool *p, size_t threads_max, size_t queue_max)
{
	mutex_lock(&p->mu);
	p->threads_max = threads_max;
	p->queue_max = queue_max;
	wake_idle_locked(p);
	mutex_unlock(&p->mu);
}

size_t pool_busy(struct pool *p)
{
	size_t n;

	mutex_lock(&p->mu);
	n = p->queued + p->running;
	mutex_unlock(&p->mu);
	return n;
}

bool pool_wait_until(struct pool *p, int64_t deadline_ms,
		     bool (*gives_up)(void *ctx), void *ctx)
{
	int64_t began_ms = clock_ms();
	bool idle;

	do {
		int64_t check_ms = gives_up != NULL ? clock_next_check(began_ms)
						    : INT64_MAX;

		mutex_lock(&p->mu);
		if (p->queued + p->running > 0)
			cond_wait_until(&p->gone, &p->mu,
					MIN(check_ms, deadline_ms));
		idle = p->queued + p->running == 0;
		mutex_unlock(&p->mu);
	} while (!idle && clock_ms() < deadline_ms &&
		 (gives_up == NULL || !gives_up(ctx)));
	return idle;
}

bool pool_wait(struct pool *p, bool (*gives_up)(void *ctx), void *ctx)
{
	return pool_wait_until(p, INT64_MAX, gives_up, ctx);
}

void pool_stop(struct pool *p)
{
	struct job *waiting;

	if (p == NULL)
		return;
	mutex_lock(&p->mu);
	p->stopped = true;
	waiting = p->first;
	p->first = NULL;
	p->queued = 0;
	for (struct worker *w = p->alive; w != NULL; w = w->next)
		waker_stop(&w->waker);
	wake_idle_locked(p);
	mutex_unlock(&p->mu);
	while (waiting != NULL) {
		struct job *next = waiting->next;

		waiting->run(waiting, NULL, true);
		waiting = next;
	}
}

void pool_join(struct pool *p)
{
	struct worker *last;
	bool is_own = false;

	if (p == NULL)
		return;
	pool_stop(p);
	mutex_lock(&p->mu);
	for (struct worker *w = p->alive; w != NULL; w = w->next)
		is_own |= pthread_equal(w->thread, pthread_self()) != 0;
	while (p->workers > (is_own ? 1 : 0))
		cond_wait(&p->gone, &p->mu);
	p->orphaned = is_own;
	last = p->ended;
	mutex_unlock(&p->mu);
	if (is_own)
		return;
	worker_join(last);
	pool_free(p);
}
