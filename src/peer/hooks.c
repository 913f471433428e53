#include "peer/hooks.h"

#include "io/clock.h"
#include "io/pool.h"
#include "io/spawn.h"
#include "member/hub.h"
#include "wire/codec.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/wait.h>
#include <unistd.h>

extern char **environ;

static const char *const names[HOOKS] = { "message",     "join", "leave",
					  "death",       "lost", "member_join",
					  "member_death" };

struct hooks {
	struct peer *peer;          /* (c) constant */
	struct pool *pool;          /* (c) */
	int stop_fd;                /* (c) eventfd */
	struct mutex mu;            /* hooks.mu */
	struct config_hooks config; /* (mu) */
	atomic_uint wanted;         /* a bit for each hook with a command */
	struct sub *_Atomic sub;    /* from the first hook that needs one */
	size_t readers;             /* (mu) jobs that read it */
	atomic_size_t others;       /* events that wait and are no message */
	atomic_size_t members; /* the same for joins and deaths of members */
	atomic_uint_fast64_t run, failed, dropped;
	atomic_uint_fast64_t unsaid; /* dropped, and not yet summed up */
};

/* A command that is to run. */
struct call {
	struct job job; /* the first: a job is cast back */
	struct hooks *hooks;
	struct news news;
	int64_t time_ms;       /* since 1970 */
	struct sub_event event;  /* MESSAGE: a single one; LOST */
	struct plain_text topic; /* in that */
	struct about about;      /* of a member */
};

static bool is_of_member(const struct call *n)
{
	return n->news.what == HOOK_MEMBER_JOIN ||
	       n->news.what == HOOK_MEMBER_DEATH;
}

/* --- the environment of a run ----------------------------------------- */

/* Their names behind SEEDPEER_. None begins like a key of ours (PEER_LISTEN),
 * so that a hook may start a peer. */
#define ALL_VARS(X)                                                         \
	X(EVENT)                                                            \
	X(SELF)                                                             \
	X(TIME_MS)                                                          \
	X(ADDRESS)                                                          \
	X(HOW) X(NEIGHBORS) X(ORIGIN) X(INCARNATION) X(SEQ) X(ID) X(HOPS)   \
		X(ORIGIN_KEY) X(TOPIC) X(FIRST) X(LAST) X(FROM_MS) X(TO_MS) \
			X(MEMBER_NAME) X(MEMBER_TAGS)
#define VAR(name) VAR_##name,
enum var { ALL_VARS(VAR) VARS };
#undef VAR
#define VAR(name) "SEEDPEER_" #name,
static const char *const var_names[VARS] = { ALL_VARS(VAR) };

#define VAR_BYTES (TOPIC_MAX + 32) /* the longest value, and a name */

struct env {
	char vars[VARS][VAR_BYTES]; /* NAME=value; empty: not set */
	char **v;                   /* as execve wants it */
};

PRINTF_LIKE(3, 4)
static void set(struct env *e, enum var var, const char *fmt, ...)
{
	int n = snprintf(e->vars[var], VAR_BYTES, "%s=", var_names[var]);
	va_list args;

	va_start(args, fmt);
	vsnprintf(e->vars[var] + n, VAR_BYTES - (size_t)n, fmt, args);
	va_end(args);
}

static void set_number(struct env *e, enum var var, uint64_t n)
{
	set(e, var, "%llu", (unsigned long long)n);
}

static void set_message(struct env *e, const struct batch *b, uint64_t seq)
{
	struct hash hash = batch_id(b, seq);
	char id[HASH_HEX + 1];

	hash_format(&hash, id);
	set(e, VAR_ID, "%s", id);
	set(e, VAR_ORIGIN, "%s", addr_text(&b->run.addr).s);
	set_number(e, VAR_INCARNATION, b->run.incarnation);
	set_number(e, VAR_SEQ, seq);
	set_number(e, VAR_HOPS, b->hops);
	if (b->key[0] != '\0')
		set(e, VAR_ORIGIN_KEY, "%s", b->key);
}

static void set_news(struct env *e, const struct call *n)
{
	const struct identity *run = &n->news.who;
	struct identity self = hub_self(n->hooks->peer->member.hub);

	set(e, VAR_EVENT, "%s", names[n->news.what]);
	set(e, VAR_SELF, "%s", addr_text(&self.addr).s);
	set_number(e, VAR_TIME_MS, (uint64_t)n->time_ms);
	if (n->news.what == HOOK_MESSAGE) {
		set_message(e, n->event.batch, n->event.range.first);
		if (n->topic.n > 0)
			set(e, VAR_TOPIC, "%.*s", (int)n->topic.n, n->topic.at);
		return;
	}
	if (n->event.kind == SUB_MISSED) {
		set_number(e, VAR_FROM_MS, (uint64_t)n->event.period.from_ms);
		set_number(e, VAR_TO_MS, (uint64_t)n->event.period.to_ms);
		return;
	}
	set(e, n->news.what == HOOK_LOST ? VAR_ORIGIN : VAR_ADDRESS, "%s",
	    addr_text(&run->addr).s);
	if (run->incarnation != 0)
		set_number(e, VAR_INCARNATION, run->incarnation);
	if (n->news.what == HOOK_LOST) {
		set_number(e, VAR_FIRST, n->event.range.first);
		set_number(e, VAR_LAST, n->event.range.last);
	} else {
		set(e, VAR_HOW, "%s", n->news.how);
	}
	if (is_of_member(n)) {
		set(e, VAR_MEMBER_NAME, "%s", n->about.name);
		set(e, VAR_MEMBER_TAGS, "%s", n->about.tags);
	}
	if (n->news.what == HOOK_JOIN || n->news.what == HOOK_LEAVE)
		set_number(e, VAR_NEIGHBORS, n->news.neighbors);
}

static bool is_called(const char *variable, const char *name)
{
	size_t n = strlen(name);

	return strncmp(variable, name, n) == 0 && variable[n] == '=';
}

/* We may have been started by a hook ourselves: its news is not ours. And only
 * we are to tell a service manager that we are ready: a peer that a hook starts
 * would, too. */
static bool is_inherited(const char *variable)
{
	for (unsigned i = 0; i < VARS; i++)
		if (is_called(variable, var_names[i]))
			return false;
	return !is_called(variable, "NOTIFY_SOCKET");
}

static enum err env_make(struct env *e, const struct call *news)
{
	size_t n = 0;

	memset(e, 0, sizeof *e);
	set_news(e, news);
	while (environ[n] != NULL)
		n++;
	e->v = calloc(n + VARS + 1, sizeof *e->v);
	if (e->v == NULL)
		return ERR_NOMEM;
	n = 0;
	for (unsigned i = 0; i < VARS; i++)
		if (e->vars[i][0] != '\0')
			e->v[n++] = e->vars[i];
	for (char **at = environ; *at != NULL; at++)
		if (is_inherited(*at))
			e->v[n++] = *at;
	return ERR_OK;
}

/* --- one run, and what the log says of it ----------------------------- */

PRINTF_LIKE(3, 4)
static void say(const struct call *n, enum log_level level, const char *fmt,
		...)
{
	char text[256];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	log_event(n->hooks->peer->member.log, level,
		  level == LOG_WARN ? KIND_WARNING : KIND_PLAIN, WAY_NONE,
		  "hook", NULL, "%s %s", names[n->news.what], text);
}

static void log_output(const struct call *n, enum log_level level,
		       const struct spawn_end *end)
{
	const char *at = end->output.data;
	size_t left = end->output.len;
	struct buf b = { 0 };
	uint64_t unsaid;

	for (unsigned i = 0; i < HOOKS_LINES_MAX && left > 0; i++) {
		const char *nl = memchr(at, '\n', left);
		size_t line = nl != NULL ? (size_t)(nl - at) : left;
		size_t used = nl != NULL ? line + 1 : line;

		buf_reset(&b);
		buf_fmt(&b, "%s: ", names[n->news.what]);
		buf_add(&b, at, line);
		if (!b.failed)
			log_text(n->hooks->peer->member.log, level, KIND_PLAIN,
				 WAY_NONE, "hook", NULL, b.data, b.len);
		at += used;
		left -= used;
	}
	buf_free(&b);
	unsaid = end->output_bytes - (end->output.len - left);
	if (unsaid > 0)
		say(n, level, "printed %llu bytes more",
		    (unsigned long long)unsaid);
}

/* How it ended, if that is a failure; else NULL. */
static const char *failure(const struct spawn_end *end, char text[64])
{
	int status = end->status;

	if (end->undead)
		return "cannot be killed, it hangs in the kernel";
	if (end->timed_out)
		return "took longer than [hooks] timeout and was ended";
	if (end->stopped)
		return "was ended, this peer stops";
	if (WIFSIGNALED(status))
		snprintf(text, 64, "was killed by signal %d", WTERMSIG(status));
	else if (WEXITSTATUS(status) != 0)
		snprintf(text, 64, "ended with status %d", WEXITSTATUS(status));
	else
		return NULL;
	return text;
}

static void log_end_of(const struct call *n, const struct spawn_end *end,
		       int64_t took_ms)
{
	char text[64];
	const char *why = failure(end, text);

	log_output(n, why != NULL ? LOG_WARN : LOG_INFO, end);
	if (end->left_others && !end->timed_out && !end->stopped)
		say(n, LOG_WARN,
		    "left processes behind that held its output; they were "
		    "killed, unless they used setsid");
	if (why != NULL)
		say(n, LOG_WARN, "%s (%lld ms)", why, (long long)took_ms);
	else
		say(n, LOG_DEBUG, "done (%lld ms)", (long long)took_ms);
	if (why != NULL)
		atomic_fetch_add(&n->hooks->failed, 1);
}

static void cannot_run(const struct call *n, const char *what, const char *why)
{
	atomic_fetch_add(&n->hooks->failed, 1);
	say(n, LOG_WARN, "cannot run %.150s: %s", what, why);
}

/* False: no memory. */
static bool read_message(struct call *n, struct message *m)
{
	if (n->event.batch == NULL)
		return true;
	if (codec_open(n->event.batch, n->event.range.first, m) != ERR_OK)
		return false;
	n->time_ms = m->message.time_ms;
	n->topic = m->message.topic;
	return true;
}

static void run_command(struct call *n, const struct command *c,
			int64_t timeout_ms)
{
	struct env env;
	struct spawn s = { .argv = c->argv,
			   .output_max = HOOKS_OUTPUT_MAX,
			   .timeout_ms = timeout_ms,
			   .stop_fd = n->hooks->stop_fd };
	struct spawn_end end = { 0 };
	struct message m = { .type = MSG_MESSAGE };
	int64_t begun_ms = clock_ms();

	atomic_fetch_add(&n->hooks->run, 1);
	if (!read_message(n, &m) || env_make(&env, n) != ERR_OK) {
		message_clear(&m);
		cannot_run(n, c->argv[0], err_text(ERR_NOMEM));
		return;
	}
	s.envp = env.v;
	s.input = m.message.data;
	s.input_bytes = m.message.data_bytes;
	if (spawn_run(&s, &end) == ERR_OK)
		log_end_of(n, &end, clock_ms() - begun_ms);
	else
		cannot_run(n, c->argv[0], strerror(errno));
	buf_free(&end.output);
	free(env.v);
	message_clear(&m);
}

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
