#include "peer/hooks.h"

#include "peer/hooks_impl.h"

#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* False: it was taken out of the configuration meanwhile. */
static bool get_command(struct hooks *h, enum hook what, struct command *c,
			int64_t *timeout_ms)
{
	bool there;

	mutex_lock(&h->mu);
	there = command_split(h->config.command[what], c) == ERR_OK;
	*timeout_ms = h->config.timeout_ms;
	mutex_unlock(&h->mu);
	return there;
}

/* --- the queue -------------------------------------------------------- */

/* Events of members and of neighbors have a limit each. */
static atomic_size_t *place_of(const struct call *n)
{
	return is_of_member(n) ? &n->hooks->members : &n->hooks->others;
}

static bool is_half_empty(struct hooks *h)
{
	return atomic_load(&h->members) <= HOOKS_MEMBERS_MAX / 2 &&
	       atomic_load(&h->others) <= HOOKS_OTHERS_MAX / 2;
}

static void sum_up(struct hooks *h)
{
	uint64_t n = atomic_exchange(&h->unsaid, 0);

	if (n > 0)
		log_warn(h->peer->member.log, "hook",
			 "%llu events were dropped", (unsigned long long)n);
}

/* Returns how many were unsaid before. */
static uint64_t count_dropped(struct hooks *h, uint64_t n)
{
	atomic_fetch_add(&h->dropped, n);
	return atomic_fetch_add(&h->unsaid, n);
}

/* The first is said at once, the rest when there is room again. Without a log
 * that would be on stderr, which may take its time: not under node.mu. */
static void drop(struct hooks *h, uint64_t n)
{
	if (count_dropped(h, n) == 0 && h->peer->member.log != NULL)
		log_warn(h->peer->member.log, "hook", "%s",
			 "too slow, its queue is full: events are dropped");
}

static void run_call(struct call *n)
{
	struct command command;
	int64_t timeout_ms;

	if (get_command(n->hooks, n->news.what, &command, &timeout_ms))
		run_command(n, &command, timeout_ms);
	if (is_half_empty(n->hooks))
		sum_up(n->hooks);
}

static void run_news(struct job *j, struct waker *w, bool stopped)
{
	struct call *n = (struct call *)j;

	(void)w;
	atomic_fetch_sub(place_of(n), 1);
	if (stopped)
		(void)count_dropped(n->hooks, 1);
	else
		run_call(n);
	free(n);
}

static bool wants(const struct hooks *h, enum hook what)
{
	return h != NULL &&
	       (atomic_load_explicit(&h->wanted, memory_order_relaxed) &
		1u << what) != 0;
}

static void queue(struct hooks *h, const struct news *what, const char *about)
{
	struct call like = { .job.run = run_news,
			     .hooks = h,
			     .news = *what,
			     .time_ms = clock_wall_ms() };
	size_t max = is_of_member(&like) ? HOOKS_MEMBERS_MAX : HOOKS_OTHERS_MAX;
	struct call *n = *place_of(&like) < max ? malloc(sizeof *n) : NULL;

	if (n == NULL) {
		drop(h, 1);
		return;
	}
	*n = like;
	if (about != NULL)
		n->about = about_split(about);
	atomic_fetch_add(place_of(n), 1);
	if (pool_submit(h->pool, &n->job) != ERR_OK)
		run_news(&n->job, NULL, true); /* no thread, or the end */
}

void hooks_run(struct hooks *h, const struct news *n)
{
	if (wants(h, n->what))
		queue(h, n, NULL);
}

void hooks_run_member(struct hooks *h, const struct member_record *m)
{
	struct news n = { .what = m->state == MEMBER_LISTED ? HOOK_MEMBER_JOIN
							    : HOOK_MEMBER_DEATH,
			  .who = m->id,
			  .how = member_state_name(m->state) };

	if (wants(h, n.what))
		queue(h, &n, m->about);
}

/* --- messages and gaps -------------------------------------------------- */

static void end_reader(struct hooks *h, struct call *n)
{
	free(n);
	mutex_lock(&h->mu);
	h->readers--;
	mutex_unlock(&h->mu);
}

/* Runs the hook for the next event of the subscription. One event for each job
 * lets the other hooks take turns with a backlog of messages. */
static void run_event(struct job *j, struct waker *w, bool stopped)
{
	struct call *n = (struct call *)j;
	struct sub_event *e = &n->event;
	struct hooks *h = n->hooks;

	(void)w;
	if (!stopped && sub_read(h->sub, e, 1, 0) > 0) {
		sub_notify(h->sub); /* for at_once above 1 */
		n->news.what = e->batch != NULL ? HOOK_MESSAGE : HOOK_LOST;
		n->news.who = e->range.run;
		n->time_ms = clock_wall_ms();
		if (e->evicted)
			drop(h, sub_event_count(e));
		run_call(n);
		batch_release(e->batch);
	}
	end_reader(h, n);
	if (!stopped)
		sub_notify(h->sub);
}

/* After a failure the events stay queued, and the next call tries again. */
static void on_ready(void *hooks)
{
	struct hooks *h = hooks;
	struct call *n = NULL;

	mutex_lock(&h->mu);
	if (h->readers < h->config.at_once)
		n = calloc(1, sizeof *n);
	h->readers += n != NULL;
	mutex_unlock(&h->mu);
	if (n == NULL)
		return;
	n->job.run = run_event;
	n->hooks = h;
	if (pool_submit(h->pool, &n->job) != ERR_OK)
		end_reader(h, n);
}

/* A hook that a reload adds gets no history. */
static enum err subscribe(struct hooks *h, const struct config_hooks *c)
{
	struct peer *p = h->peer;
	struct sub_options o = { .config = p->member.config,
				 .filter = wants(h, HOOK_MESSAGE)
						   ? c->message_topic
						   : TOPIC_FILTER_NONE,
				 .max_bytes = HOOKS_BYTES_MAX,
				 .ready = on_ready,
				 .ctx = h };

	if (h->sub != NULL)
		sub_configure(h->sub, o.filter, o.max_bytes);
	if (h->sub != NULL || (!wants(h, HOOK_MESSAGE) && !wants(h, HOOK_LOST)))
		return ERR_OK;
	h->sub = sub_new(&o);
	if (h->sub == NULL ||
	    (!p->member.begun && sub_resume(h->sub, &p->start) != ERR_OK))
		return ERR_NOMEM;
	hub_subscribe(p->member.hub, h->sub, p->member.begun);
	return ERR_OK;
}

/* --- start and stop --------------------------------------------------- */

#define UNLIMITED SIZE_MAX /* jobs of the pool: queue() has the limits */

enum err hooks_configure(struct hooks *h, const struct config_hooks *c)
{
	unsigned wanted = 0;

	if (h == NULL)
		return ERR_OK;
	for (unsigned i = 0; i < HOOKS; i++)
		if (c->command[i][0] != '\0')
			wanted |= 1u << i;
	mutex_lock(&h->mu);
	h->config = *c;
	mutex_unlock(&h->mu);
	atomic_store(&h->wanted, wanted);
	pool_limit(h->pool, (size_t)c->at_once, UNLIMITED);
	return subscribe(h, c);
}

enum err hooks_start(struct hooks **out, struct peer *p)
{
	const struct config_hooks *c = &p->member.config->hooks;
	struct hooks *h = calloc(1, sizeof *h);
	enum err e;

	if (h == NULL)
		return ERR_NOMEM;
	h->peer = p;
	h->stop_fd = eventfd(0, EFD_CLOEXEC);
	e = h->stop_fd < 0 ? ERR_SYSTEM
			   : pool_start(&h->pool, "hook", (size_t)c->at_once,
					UNLIMITED);
	if (e != ERR_OK) {
		if (h->stop_fd >= 0)
			close(h->stop_fd);
		free(h);
		return e;
	}
	mutex_init(&h->mu);
	*out = h;
	return hooks_configure(h, c);
}

size_t hooks_busy(struct hooks *h)
{
	return h != NULL ? pool_busy(h->pool) : 0;
}

void hooks_tell(struct hooks *h, struct figures *f)
{
#define HOOKS_FIGURE(name)                                      \
	{                                                       \
		"hooks_" #name, FIGURE_UNTYPED, "hooks_" #name, \
			"As hooks_" #name " in the status",     \
			h != NULL ? atomic_load(&h->name) : 0   \
	}
	const struct figure all[] = { HOOKS_FIGURE(run),
				      HOOKS_FIGURE(failed),
				      HOOKS_FIGURE(dropped),
				      { 0 } };

	figures_add(f, all);
}

void hooks_stop(struct hooks *h)
{
	if (h == NULL)
		return;
	(void)!eventfd_write(h->stop_fd, 1);
	pool_stop(h->pool);
}

void hooks_join(struct hooks *h)
{
	struct sub_event e;

	if (h == NULL)
		return;
	while (h->sub != NULL && sub_read(h->sub, &e, 1, SIZE_MAX) > 0) {
		if (e.batch != NULL || e.evicted)
			(void)count_dropped(h, sub_event_count(&e));
		batch_release(e.batch);
	}
	pool_join(h->pool);
	sum_up(h);
	sub_free(h->sub);
	close(h->stop_fd);
	mutex_destroy(&h->mu);
	free(h);
}
