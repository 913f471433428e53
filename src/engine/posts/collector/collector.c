#include "engine/posts/collector/collector.h"

#include "base/ascii.h"
#include "core/posts/post_handler.h"
#include "core/posts/post_plan.h"
#include "engine/member/answer/query.h"
#include "engine/posts/collector/collector_impl.h"
#include "engine/posts/collector/collector_report.h"
#include "engine/posts/collector/handler_disk.h"
#include "engine/posts/collector/large_post.h"
#include "engine/posts/collector/line_file.h"
#include "engine/posts/collector/losses.h"
#include "engine/posts/collector/marks.h"
#include "engine/posts/collector/pending.h"
#include "engine/posts/collector/post_memory.h"
#include "engine/posts/collector/program.h"
#include "engine/member/sender_check.h"
#include "io/os/clock.h"
#include "io/os/descriptors.h"
#include "io/os/files.h"
#include "wire/edge_gate.h"
#include "wire/record.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/timerfd.h>
#include <utlist.h>

/* How long a batch may wait for turns with its handler. */
#define TURN_WAIT_MS (POST_DELIVER_MS / 2)
/* A file is synced at most this often for batches that are not urgent. */
#define GROUP_COMMIT_MS 1000
/* If an answer takes longer than this, the sender is told to keep waiting. */
#define NOTICE_MS 300
#define WAITING_MAX 256 /* the most batches that may wait for one handler */
#define GROUP_BYTES (1 << 20)
#define GRACE_SECONDS 5

/* Guards the variables below. The lock order in thread.h calls it visits.mu. */
static struct mutex mu = { PTHREAD_MUTEX_INITIALIZER };
static struct cond changed;
static struct batch_job *visits;
static int64_t shared_ms; /* when the last write to a file handler began */
/* A timerfd that fires GRACE_SECONDS after the stop, and ends running
 * handlers. */
static int stop_fd = -1;
static bool is_open;

/* The handlers' states, looked up by name because a reload reorders [queries].
 * The extra entry is for a running handler that a reload has removed. */
static struct handler {
	char name[CONFIG_NAME_MAX];
	struct post_handler state;
} handlers[CONFIG_QUERIES_MAX + 1];

static struct post_handler *find_or_add_handler(const struct config *c,
						const char *name) NEEDS(mu)
{
	struct handler *h = handlers;

	for (size_t i = 0; i <= CONFIG_QUERIES_MAX; i++)
		if (ascii_casecmp(handlers[i].name, name) == 0)
			return &handlers[i].state;
	while (h->name[0] != '\0' && config_query_find(c, h->name) != nullptr)
		h++;
	*h = (struct handler){ 0 };
	(void)snprintf(h->name, sizeof h->name, "%s", name);
	return &h->state;
}

static struct post_handler *handler_of_job(const struct batch_job *v) NEEDS(mu)
{
	return find_or_add_handler(v->x->me->config, v->x->name);
}

/* --- passing batches to a file or a program --- */

static void fail_batch(struct batch_job *v, const char *file, const char *fault)
{
	v->verdict = ANSWER_FAILED;
	v->is_next = false;
	buf_fmt(&v->x->end.errors, "%s: %s", file, fault);
}

/* Checks against the saved marks whether the batch's posts are the next to
 * handle. */
static void check_batch_order(struct batch_job *v)
{
	struct post_mark own = v->batch.last, before = v->batch.after;
	const char *fault = marks_read(&own);
	enum post_order order;

	if (fault == nullptr)
		fault = marks_read(&before);
	if (fault != nullptr) {
		fail_batch(v, MARKS_FILE, fault);
		return;
	}
	order = post_batch_classify_order(&v->batch, own.seq, before.seq);
	v->verdict = ANSWER_OK;
	v->mark = order == POST_EARLY ? before : own;
	v->has_gap = order == POST_NEXT_AFTER_GAP;
	v->is_next = order == POST_NEXT || v->has_gap;
}

static const char *state_dir(const struct batch_job *v)
{
	return v->x->me->config->peer.state_dir;
}

/* If no memory becomes free in time, the batch is answered with "busy". */
static void load_large_post(struct batch_job *v)
{
	const struct observer *o = &v->x->me->observer;
	size_t cost = post_memory_cost(v->batch.large_size,
				       config_query_socket(&v->x->command) !=
					       nullptr);
	const char *fault;

	v->claimed = post_memory_claim(cost, v->until_ms) ? cost : 0;
	if (v->claimed < cost || o->is_ending(o->ctx)) {
		v->verdict = ANSWER_BUSY;
		v->is_next = false;
		buf_str(&v->x->end.errors, "other large posts go first");
		return;
	}
	fault = large_post_load(state_dir(v), &v->batch, &v->content);
	if (fault != nullptr)
		fail_batch(v, v->x->name, fault);
	v->batch.content = bytes_of(&v->content);
}

static void unload_large_post(struct batch_job *v)
{
	if (v->batch.large_size > 0 && v->is_next && v->verdict == ANSWER_OK)
		large_post_forget(state_dir(v), &v->batch);
	buf_free(&v->content);
	post_memory_release(v->claimed);
}

static void check_disk(struct batch_job *v, const char *path)
{
	SCOPED_BUF why = {};

	if (!handler_disk_is_mounted(path, state_dir(v), v->batch.name, &why))
		fail_batch(v, v->x->command.argv[0], buf_said(&why));
}

/* Gets the batch ready for its handler, if its posts are the next. For a file,
 * it appends them to `lines`. */
static void prepare_batch(struct batch_job *v, struct buf *lines)
{
	check_batch_order(v);
	if (v->is_next && (v->file != nullptr || v->folder != nullptr))
		check_disk(v, v->file != nullptr ? v->file : v->folder);
	if (v->is_next && v->batch.large_size > 0)
		load_large_post(v);
	/* A folder reports a gap itself. */
	if (v->is_next && v->has_gap && v->folder == nullptr)
		log_warn(v->x->me->log, "post",
			 "%s from %s: there is a gap, because the sender no "
			 "longer has earlier posts that this collector lacks",
			 v->batch.name, v->batch.machine);
	if (v->is_next && v->file != nullptr) {
		post_batch_to_json_lines(&v->batch, v->has_gap, lines);
		v->mark = v->batch.last;
	}
}

/* Runs the handler program for one turn, and sets v->mark to the last post
 * stored or rejected. The program keeps running if the sender disconnects, so
 * that no post is repeated. The handler's state is copied, because a reload may
 * reuse its entry meanwhile. */
static void run_program(struct batch_job *v)
{
	mutex_lock(&mu);
	v->suspects = handler_of_job(v)->suspects;
	v->turn =
		(struct post_turn){ v->rival_ms,
				    .log_quota = handler_of_job(v)->log_quota };
	mutex_unlock(&mu);
	if (!v->search.has_moved)
		v->search = post_search_begin(
			&v->batch, v->has_gap, &v->suspects,
			v->x->me->config->hooks.post_retry_for_ms);
	v->x->stop_fd = stop_fd;
	v->verdict = post_program_run(v->x, &v->search, &v->turn);
	v->mark = v->search.rest.after;
	mutex_lock(&mu);
	handler_of_job(v)->suspects = v->suspects;
	handler_of_job(v)->log_quota = v->turn.log_quota;
	mutex_unlock(&mu);
}

/* Passes a piece of a file to a folder. The mark moves only after the last. */
static const char *store_piece(struct batch_job *v)
{
	const char *fault = folder_store(v->x->me, v->folder, &v->batch,
					 v->has_gap, &v->transfer);

	v->is_next = v->transfer.lacking == 0;
	if (fault == nullptr && v->is_next) {
		v->mark = v->batch.last;
		v->turn.stored = !v->batch.piece.is_lost;
	}
	return fault;
}

static size_t count_stored(const struct batch_job *v)
{
	return v->file != nullptr && v->is_next && v->verdict == ANSWER_OK
		       ? post_batch_count(&v->batch)
		       : v->turn.stored;
}

/* A gap is listed before the mark passes it, so that a crash cannot hide it. A
 * folder lists its gaps itself. */
static void record_progress(const struct batch_job *v)
{
	if (v->folder == nullptr)
		losses_add_gap(state_dir(v), &v->batch, v->mark.seq, v->has_gap,
			       v->x->me->log);
	marks_add_unsaved(v->mark);
}

static void pass_to_handler(struct batch_job *first)
{
	struct buf lines = { 0 };
	const char *fault = nullptr;

	prepare_batch(first, &lines);
	for (struct batch_job *v = first->next_in_group; v != nullptr;
	     v = v->next_in_group)
		prepare_batch(v, &lines);
	if (lines.failed)
		fault = err_text(ERR_NOMEM);
	else if (lines.len > 0)
		fault = line_file_append(first->file, &lines);
	else if (first->is_next && first->folder != nullptr)
		fault = store_piece(first);
	else if (first->is_next)
		run_program(first);
	for (struct batch_job *v = first; v != nullptr; v = v->next_in_group) {
		if (v->is_next && fault != nullptr)
			fail_batch(v, v->x->command.argv[0], fault);
		if (count_stored(v) > 0)
			marks_add_arrival(&v->batch);
		if (v->is_next && v->verdict == ANSWER_OK)
			record_progress(v);
	}
	marks_save();
	buf_free(&lines);
	for (struct batch_job *v = first; v != nullptr; v = v->next_in_group)
		unload_large_post(v);
}

/* --- giving each waiting batch a turn with its handler --- */

static bool have_same_file(const struct batch_job *a, const struct batch_job *b)
{
	return a->file != nullptr && b->file != nullptr &&
	       strcmp(a->file, b->file) == 0;
}

static bool have_same_handler(const struct batch_job *a,
			      const struct batch_job *b)
{
	return strcmp(a->x->name, b->x->name) == 0;
}

/* Returns whether at least n batches ahead of `v` have its handler or file. */
static bool has_jobs_ahead(const struct batch_job *v, int n) NEEDS(mu)
{
	for (const struct batch_job *u = visits; u != v && n > 0; u = u->next)
		if (have_same_file(u, v) || have_same_handler(u, v))
			n--;
	return n == 0;
}

static int64_t group_due_ms(const struct batch_job *first) NEEDS(mu)
{
	int64_t due_ms = first->due_ms;

	for (const struct batch_job *v = first; v != nullptr; v = v->next)
		if (have_same_file(first, v))
			due_ms = MIN(due_ms, v->due_ms);
	return due_ms;
}

/* Waits for the batch's turn. Returns false if it gets none, or if another
 * thread has taken the batch into its group. */
static bool await_handler(struct batch_job *v) NEEDS(mu)
{
	int fd = v->x->talk->fd;

	if (has_jobs_ahead(v, descriptor_is_within(fd, SHARE_IDLE) ? WAITING_MAX
								   : 1))
		return false;
	while (is_open && !v->taken && clock_ms() < v->until_ms) {
		int64_t at_ms =
			has_jobs_ahead(v, 1) ? INT64_MAX : group_due_ms(v);

		if (post_is_barred_after_hang(handler_of_job(v), &v->batch,
					      clock_ms()))
			return false;
		if (at_ms <= clock_ms())
			return !query_is_abandoned(v->x);
		(void)cond_wait_until(&changed, &mu, MIN(at_ms, v->until_ms));
	}
	return false;
}

/* Groups the batches that wait for the same file, at most one per run. Marks
 * move only after the write, so a repeated batch would be written twice. Only
 * the first may claim memory, or the group could wait for its own claims. */
static void group_batches_for_file(struct batch_job *first) NEEDS(mu)
{
	size_t bytes = 0;

	for (struct batch_job *v = first->next; v != nullptr; v = v->next) {
		struct batch_job **end = &first;

		if (!have_same_file(first, v) || bytes >= GROUP_BYTES ||
		    v->batch.large_size > POST_MEMORY_FREE)
			continue;
		while (*end != nullptr &&
		       (*end)->batch.last.run != v->batch.last.run)
			end = &(*end)->next_in_group;
		if (*end == nullptr) {
			*end = v;
			v->taken = true;
			bytes += MAX(v->batch.line_bytes,
				     2 * v->batch.large_size);
		}
	}
}

static void update_handler_counts(const struct batch_job *v) NEEDS(mu)
{
	struct post_handler *h = handler_of_job(v);

	h->stored += count_stored(v);
	h->rejected += v->turn.rejected;
}

static void handle_group(struct batch_job *first) NEEDS(mu)
{
	group_batches_for_file(first);
	if (first->file != nullptr && first->batch.posts.n > 0)
		shared_ms = clock_ms();
	post_turn_begin(handler_of_job(first), &first->batch);
	mutex_unlock(&mu);
	pass_to_handler(first);
	mutex_lock(&mu);
	for (struct batch_job *v = first->next; v != nullptr; v = v->next) {
		post_turn_missed(handler_of_job(v), &v->batch);
		if (have_same_handler(first, v))
			v->rival_ms = MAX(v->rival_ms, first->turn.last_run_ms);
	}
	post_turn_end(handler_of_job(first), &first->batch, first->verdict,
		      clock_ms());
	/* A timeout after partial progress has the verdict ANSWER_OK, so the
	 * hang is recorded separately. */
	if (post_batch_count(&first->search.hung) > 0)
		post_turn_end(handler_of_job(first), &first->search.hung,
			      ANSWER_TIMEOUT, clock_ms());
	for (struct batch_job *v = first; v != nullptr; v = v->next_in_group) {
		update_handler_counts(v);
		v->done = true;
	}
	for (struct batch_job **at = &visits; *at != nullptr;)
		if ((*at)->done)
			*at = (*at)->next;
		else
			at = &(*at)->next;
}

/* Returns whether the sender of `v` has given up on its `earlier` batch. A
 * sender may repeat a batch long before giving up, so the full timeout must
 * have passed. */
static bool has_timed_out(const struct batch_job *earlier,
			  const struct batch_job *v)
{
	return earlier->batch.last.run == v->batch.last.run &&
	       clock_ms() >= earlier->arrived_ms + POST_DELIVER_MS;
}

/* Removes a batch that got no turn. Its verdict becomes "timeout" instead of
 * "busy" if the handler hangs on this sender's posts. A paused search keeps its
 * verdict, and confirms the posts handled so far. */
static void dequeue_without_turn(struct batch_job *v) NEEDS(mu)
{
	const char *hang = nullptr;

	if (is_open && post_batch_has_hung(handler_of_job(v), &v->batch))
		hang = "the handler hung on these posts, so other senders go "
		       "first";
	for (const struct batch_job *u = visits; u != v; u = u->next)
		if (is_open && has_timed_out(u, v))
			hang = "the handler has not ended yet";
	if (hang != nullptr && !v->search.has_moved) {
		v->verdict = ANSWER_TIMEOUT;
		buf_str(&v->x->end.errors, hang);
	} else {
		post_turn_missed(handler_of_job(v), &v->batch);
	}
	LL_DELETE(visits, v);
}

static void enqueue_and_run_turn(struct batch_job *v) NEEDS(mu)
{
	LL_APPEND(visits, v);
	if (stop_fd >= 0 && await_handler(v))
		handle_group(v);
	else if (!v->taken)
		dequeue_without_turn(v);
	if (!v->taken)
		cond_broadcast(&changed);
}

/* Queues the unhandled posts for another turn. They are checked against the
 * marks again, as the sender may have repeated them on a new connection. */
static void resume_search(struct batch_job *v) NEEDS(mu)
{
	v->batch = v->search.rest;
	v->batch.is_oldest = false;
	v->turn = (struct post_turn){ 0 };
	v->rival_ms = 0;
	v->is_next = v->done = false;
	enqueue_and_run_turn(v);
}

static void handle_in_turns(struct batch_job *v)
{
	v->until_ms = clock_ms() + TURN_WAIT_MS;
	mutex_lock(&mu);
	if (stop_fd < 0)
		stop_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
	if (v->file != nullptr && v->batch.may_wait)
		v->due_ms = shared_ms + GROUP_COMMIT_MS;
	else if (v->file != nullptr)
		cond_broadcast(&changed); /* an urgent batch ends the delay */
	enqueue_and_run_turn(v);
	while (v->turn.is_paused)
		resume_search(v);
	while (v->taken && !v->done)
		cond_wait(&changed, &mu);
	post_record_verdict(handler_of_job(v), &v->batch, v->verdict,
			    clock_ms());
	mutex_unlock(&mu);
}

/* --- answering the sender --- */

static bool accepts_edge(const struct batch_job *v)
{
	struct execution *x = v->x;
	const char *why =
		edge_gate_sender(&x->talk->channel.bond, v->batch.machine);

	if (why != nullptr)
		query_refuse_edge(x, why);
	else
		memcpy(x->edge, v->batch.machine, sizeof x->edge);
	return why == nullptr;
}

/* Refuses a batch that claims a machine's name without its key. The
 * collector's own key may use any name, because the collector resends other
 * machines' rejected posts to itself. */
static bool accepts_sender(const struct batch_job *v)
{
	struct execution *x = v->x;
	const char *key = x->talk->proven.key;
	SCOPED_BUF why = {};

	if (x->talk->channel.bond.side == EDGE_OTHER && !accepts_edge(v))
		return false;
	if (x->me->signer != nullptr && strcmp(key, x->me->signer->key) == 0)
		return true;
	if (sender_may_use_name(x->me, v->batch.machine, key, &why))
		return true;
	buf_fmt(&x->end.errors, "on the collector, %s", buf_said(&why));
	return false;
}

/* Stores a piece of a large post. Returns true if that settles the answer, so
 * that the batch needs no turn. Otherwise each piece would wait for a run of
 * the handler for another sender. */
static bool gather_large_piece(struct batch_job *v)
{
	const char *fault = nullptr;

	check_batch_order(v);
	if (v->is_next)
		fault = large_post_gather(state_dir(v), &v->batch,
					  &v->transfer);
	v->is_next = false;
	if (fault != nullptr)
		fail_batch(v, v->x->name, fault);
	if (v->verdict == ANSWER_FAILED) {
		mutex_lock(&mu);
		post_record_verdict(handler_of_job(v), &v->batch, v->verdict,
				    clock_ms());
		mutex_unlock(&mu);
	} else if (v->transfer.lacking == 0) {
		v->verdict = ANSWER_BUSY;
	}
	return v->verdict != ANSWER_BUSY;
}

static void handle_with_keepalive(struct batch_job *v)
{
	struct pending_answer answer = { v->x->talk,
					 .notice_ms = clock_ms() + NOTICE_MS };

	if (v->file != nullptr && v->batch.may_wait)
		answer.notice_ms += GROUP_COMMIT_MS;
	pending_add(&answer);
	if (v->batch.large_size == 0 || !gather_large_piece(v))
		handle_in_turns(v);
	pending_remove(&answer);
}

/* Only a folder gets files, and it gets nothing else. */
static bool suits_handler(struct batch_job *v, const char *key)
{
	v->folder = config_post_folder(key, &v->x->command);
	if (v->batch.posts.n == 0 ||
	    v->batch.has_piece == (v->folder != nullptr))
		return true;
	buf_fmt(&v->x->end.errors, "%s takes %s", key,
		v->folder != nullptr ? "only files, from post --file"
				     : "no files, as it is not folder:/DIR");
	return false;
}

static void route_to_handler(struct batch_job *v)
{
	struct execution *x = v->x;
	char key[CONFIG_NAME_MAX];

	(void)snprintf(key, sizeof key, CONFIG_POST_PREFIX "%s", v->batch.name);
	if (!query_find_handler(x, key)) {
		v->verdict = ANSWER_NO_HANDLER;
		buf_fmt(&x->end.errors, "[queries] has no %s", key);
	} else if (!accepts_sender(v) || !suits_handler(v, key)) {
		v->verdict = ANSWER_REFUSED;
	} else if (server_exempt(x->conn)) {
		v->file = config_post_file(key, &x->command);
		handle_with_keepalive(v);
	}
}

/* Logs the batch's verdict. The handler's stderr is left to query_serve, which
 * logs it only if [log] data allows that. */
static void log_batch_verdict(const struct batch_job *v)
{
	struct execution *x = v->x;
	bool failed = v->verdict != ANSWER_OK && v->verdict != ANSWER_BUSY;
	bool explains = x->end.errors.len > x->end.errors_bytes;

	log_event(x->me->log, failed ? LOG_WARN : LOG_DEBUG,
		  failed ? KIND_WARNING : KIND_PEER, WAY_NONE, "post", nullptr,
		  "%s from %s: %s%s%s", v->batch.name, v->batch.machine,
		  answer_verdict_name(v->verdict), explains ? ": " : "",
		  explains ? buf_said(&x->end.errors) : "");
}

static enum answer_verdict receive_batch(struct execution *x)
{
	struct batch_job v = { .x = x,
			       .arrived_ms = clock_ms(),
			       .verdict = ANSWER_BUSY };
	enum err e = post_batch_decode(bytes_of(&x->input), &v.batch);

	if (e != ERR_OK) {
		buf_fmt(&x->end.errors, "the batch: %s", err_text(e));
		buf_char(&x->end.output, POST_LARGE_FORMAT);
		return ANSWER_REFUSED;
	}
	route_to_handler(&v);
	log_batch_verdict(&v);
	/* The handler may have printed its error message on stdout. */
	if (x->end.errors.len == 0)
		buf_add(&x->end.errors, x->end.output.data, x->end.output.len);
	buf_reset(&x->end.output);
	x->answer->truncated = false;
	if (v.verdict == ANSWER_OK) {
		post_answer_encode(v.mark, v.transfer.lacking, &x->end.output);
		x->in_step = post_mark_equal(v.mark, v.batch.last) ||
			     v.transfer.continues;
	}
	return v.verdict;
}

void collector_start(struct member *me)
{
	const char *fault;

	if (!me->is_daemon || me->journal == nullptr)
		return;
	marks_open(me->config->peer.state_dir, MARKS_MAX, me->log);
	fault = marks_load();
	if (fault != nullptr)
		log_warn(me->log, "post",
			 MARKS_FILE ": %s; until it can be read, "
				    "earlier arrivals are not listed",
			 fault);
	cond_init(&changed);
	is_open = true;
	me->collect = receive_batch;
}

void collector_check(const struct config *c, struct buf *lines)
{
	mutex_lock(&mu);
	for (size_t i = 0; i <= CONFIG_QUERIES_MAX; i++) {
		const struct handler *h = &handlers[i];

		if (config_query_find(c, h->name) != nullptr &&
		    clock_ms() < h->state.failing_until_ms)
			buf_fmt(lines,
				"[queries] %s fails, so posts wait on their "
				"senders: the log says why\n",
				h->name);
	}
	mutex_unlock(&mu);
}

/* Prints a counter for each post handler in [queries], even an unused one. */
static void add_handler_metrics(const struct config *c, bool of_rejected,
				struct figures *f) NEEDS(mu)
{
	/* clang-format off */
	static const struct figure heads[] = {
	COUNTER("", "posts_handled", "Posts that each handler on this collector has stored, by name", 0),
	COUNTER("", "posts_rejected", "Posts that this collector has set aside instead, by name", 0),
	};
	/* clang-format on */

	figures_open(f, &heads[of_rejected], "name");
	for (size_t i = 0; i < CONFIG_QUERIES_MAX; i++) {
		const struct post_handler *h;
		char key[CONFIG_NAME_MAX];

		for (size_t k = 0; k < sizeof key; k++)
			key[k] = ascii_lower(c->queries[i].name[k]);
		if (config_post_name(key) == nullptr)
			continue;
		h = find_or_add_handler(c, key);
		figures_part(f, config_post_name(key),
			     of_rejected ? h->rejected : h->stored);
	}
	figures_close(f);
}

void collector_tell(const struct member *me, struct figures *f)
{
	if (!f->metrics)
		return;
	mutex_lock(&mu);
	if (is_open) {
		add_handler_metrics(me->config, false, f);
		add_handler_metrics(me->config, true, f);
	}
	mutex_unlock(&mu);
	collector_report_ages(me, f->out);
}

void collector_stop(void)
{
	struct itimerspec grace = { .it_value.tv_sec = GRACE_SECONDS };

	mutex_lock(&mu);
	if (is_open && visits != nullptr) {
		(void)timerfd_settime(stop_fd, 0, &grace, nullptr);
		cond_broadcast(&changed);
	}
	is_open = false;
	mutex_unlock(&mu);
}

void collector_close(void)
{
	pending_close();
	marks_close();
	files_close(stop_fd);
	stop_fd = -1;
}
