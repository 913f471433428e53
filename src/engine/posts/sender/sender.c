#include "engine/posts/sender/sender.h"

#include "engine/member/hub/hub.h"
#include "engine/posts/sender/file_queue.h"
#include "engine/posts/sender/sender_impl.h"
#include "io/os/clock.h"
#include "wire/record.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#define QUICK_MS (POST_DELIVER_MS * 3 / 4)
/* The retry delay after a failure is cut to this time if the queue is urgent,
 * as when a caller waits for the result. */
#define HURRY_MS 1000
/* Extra time for an answer, as a collector may delay its fsync for a second. */
#define HELD_MS 1500
/* How often an idle sender checks its connection, and looks for new
 * neighbors. */
#define CHECK_MS 1000
/* An idle queue saves its position if the file lags by more posts than this.
 * After a crash, those handled posts would be reported as waiting. */
#define UNSAVED_MAX 256

static bool is_cancelled(void *queue)
{
	const struct post_queue *q = queue;
	const struct observer *o = &q->all->me->observer;

	return q->removed || o->is_ending(o->ctx);
}

/* Publishes a batch's outcome to callers and reports. Of a series of failures
 * that hold up posts, only the first is logged. */
static void record_outcome(struct post_sender *s, enum post_outcome outcome,
			   const char *reason)
{
	struct post_queue *q = s->queue;

	q->outcome = outcome;
	q->is_misaddressed = s->delivery.is_misaddressed;
	q->has_fresh_outcome = true;
	(void)snprintf(q->reason, sizeof q->reason, "%s", reason);
	if (outcome == POST_ANSWERED) {
		s->has_warned = false;
		if (q->collector_run != s->delivery.collector_run)
			q->collector_run_ms = clock_ms();
		q->collector_run = s->delivery.collector_run;
	} else if (outcome != POST_BUSY && !s->has_warned &&
		   waiting_posts(&q->at) > 0) {
		log_warn(q->spool.log, "post", "%s waits for %s: %s",
			 q->spool.id.name, q->spool.id.machine, q->reason);
		s->has_warned = true;
	}
	cond_broadcast(&q->all->changed);
}

/* --- handling the collector's answers --- */

/* Closes the connection and forgets the unanswered batches. Sending them again
 * is safe, because the collector skips posts that it has handled. */
static void disconnect_and_reset_window(struct post_queues *all,
					struct post_sender *s) NEEDS(all->mu)
{
	mutex_unlock(&all->mu);
	post_disconnect(&s->delivery);
	mutex_lock(&all->mu);
	post_window_reset(&s->window);
}

/* Retries without reporting a failure, because a router may just have dropped
 * the connection. Only a new connection can show that the collector is down. */
static void retry_on_new_connection(struct post_queues *all,
				    struct post_sender *s) NEEDS(all->mu)
{
	disconnect_and_reset_window(all, s);
	s->queue->is_urgent = true;
}

/* Returns how long a reused connection may stall before it is replaced. */
static int64_t stall_timeout_ms(const struct post_sender *s)
{
	return s->took_ms + (s->attempt.left_backlog ? TALK_GAP_MS : HELD_MS);
}

static void end_attempt(struct post_sender *s, struct post_attempt a)
{
	a.ended_ms = clock_ms();
	crypto_random(&a.chance, sizeof a.chance);
	s->pace = post_schedule_next_attempt(s->pace, a);
	s->attempt = a;
}

static bool sends_backlog(const struct post_queue *q)
{
	return q->outcome == POST_ANSWERED &&
	       waiting_bytes(&q->at) + q->transfer.lacking >= POST_WINDOW_FIRST;
}

/* Returns whether another queue sends a backlog. The search stops at `end`. */
static bool has_other_backlog(const struct post_queue *q,
			      const struct post_queue *end)
{
	for (const struct post_queue *o = q->all->first;
	     o != nullptr && o != end; o = o->next)
		if (o != q && sends_backlog(o))
			return true;
	return false;
}

bool post_queue_must_yield(const struct post_queue *q)
{
	return has_other_backlog(q, q);
}

bool post_queue_shares_link(const struct post_queue *q)
{
	return has_other_backlog(q, nullptr);
}

int64_t post_queue_round_trip_ms(const struct post_queue *q)
{
	int64_t ms = q->rtt_ms;

	for (const struct post_queue *o = q->all->first; o != nullptr;
	     o = o->next)
		if (o->rtt_ms > 0 && sends_backlog(o) &&
		    strcmp(o->spool.id.machine, q->spool.id.machine) == 0)
			ms = MIN(ms, o->rtt_ms);
	return ms;
}

/* Moves the queue to the position that the collector has answered. Returns
 * false if the file fails, or if a batch with posts has made no progress. */
static bool seek_to_collector_mark(struct post_queues *all,
				   struct post_sender *s,
				   const struct post_flight *f) NEEDS(all->mu)
{
	struct post_trip trip =
		post_measure_round_trip(&s->delivery, f->began_ms);
	bool has_moved;

	s->took_ms = trip.took_ms;
	s->queue->rtt_ms = post_window_route_ms(&s->window, trip);
	trip.rtt_ms = MIN(trip.rtt_ms, post_queue_round_trip_ms(s->queue));
	s->window.has_rival = post_queue_must_yield(s->queue);
	s->window.is_shared = post_queue_shares_link(s->queue);
	post_window_adapt(&s->window, f->unanswered, trip);
	if (s->queue->transfer.lacking > 0)
		return s->queue->transfer.has_moved;
	post_queue_hold(all, s->queue);
	has_moved = spool_seek(&s->queue->spool, s->delivery.mark);
	return post_queue_release(all, s->queue) &&
	       (has_moved || f->bytes == 0);
}

/* Returns whether the answer was the one that the later batches rely on. */
static bool is_in_step(const struct post_sender *s, const struct post_flight *f)
{
	return s->queue->transfer.lacking == f->lacking &&
	       (f->lacking > 0 || post_mark_equal(s->delivery.mark, f->last));
}

/* Records how far a file or a large post has come. Returns the outcome to
 * report, which is a failure if a pause begins. */
static enum post_outcome update_transfer(struct post_sender *s,
					 const struct post_flight *f,
					 enum post_outcome outcome)
{
	struct post_queue *q = s->queue;
	long long lacking = f->file_size > 0 ? s->delivery.lacking : 0;

	if (!post_transfer_update(&q->transfer, f, outcome, lacking,
				  clock_ms()))
		return outcome;
	buf_str(&s->delivery.reason,
		q->outcome == POST_FAULT ? q->reason
					 : "it keeps losing its partial file");
	return POST_FAULT;
}

/* Handles the outcome of the oldest unanswered batch. Unless the collector has
 * confirmed exactly that batch, the later batches in flight are abandoned. */
static void finish_oldest_batch(struct post_queues *all, struct post_sender *s,
				enum post_outcome outcome) NEEDS(all->mu)
{
	struct post_flight f = post_window_take_oldest(&s->window);
	struct post_attempt a = { f.began_ms, .had_posts = f.bytes > 0 };
	struct post_queue *q = s->queue;

	outcome = update_transfer(s, &f, outcome);
	a.failed =
		outcome != POST_ANSWERED || !seek_to_collector_mark(all, s, &f);
	a.left_backlog = q->at.handled.mark.seq < f.newest;
	if (a.had_posts)
		s->size = post_next_batch_size(
			s->size, outcome, clock_ms() < f.began_ms + QUICK_MS);
	if (!is_cancelled(q))
		record_outcome(s, outcome, buf_said(&s->delivery.reason));
	end_attempt(s, a);
	if (a.failed || !is_in_step(s, &f) ||
	    (s->window.must_redial && s->window.count == 0))
		disconnect_and_reset_window(all, s);
}

static void await_answer(struct post_queues *all, struct post_sender *s)
	NEEDS(all->mu)
{
	enum post_outcome outcome;
	bool has_answer;

	mutex_unlock(&all->mu);
	has_answer = post_receive_answer(&s->delivery, stall_timeout_ms(s),
					 &outcome);
	mutex_lock(&all->mu);
	if (has_answer)
		finish_oldest_batch(all, s, outcome);
	else
		retry_on_new_connection(all, s);
}

/* --- sending batches --- */

static void send_batch(struct post_queues *all, struct post_sender *s,
		       struct bytes batch) NEEDS(all->mu)
{
	enum post_outcome outcome;

	mutex_unlock(&all->mu);
	if (s->delivery.call != nullptr) {
		post_send(&s->delivery, batch, stall_timeout_ms(s));
		mutex_lock(&all->mu);
		return;
	}
	outcome = post_deliver(&s->delivery, batch);
	mutex_lock(&all->mu);
	finish_oldest_batch(all, s, outcome);
}

/* Encodes the next batch, and adds it to the window. Returns false if the
 * queue's file fails, or has been rebuilt while batches are in flight. */
static bool pack_batch(struct post_queues *all, struct post_sender *s,
		       struct buf *out) NEEDS(all->mu)
{
	struct post_queue *q = s->queue;
	struct post_window *w = &s->window;
	size_t most = s->size.offers_one ? 0 : s->size.room;
	size_t room = MIN(most, post_window_batch_bytes(w));
	struct post_flight f = { .lacking = q->transfer.lacking };

	post_queue_hold(all, q);
	f.last = q->spool.at.handled.mark;
	if (w->count > 0) {
		f.last = post_window_latest(w)->last;
		f.lacking = post_window_latest(w)->lacking;
	}
	if (q->spool.id.has_files)
		file_queue_pack(q, &f, room, out);
	else
		spool_pack_flight(&q->spool, &f, room, out);
	if (!post_queue_release(all, q))
		return false;
	if (w->count > 0 && s->incarnation != q->at.incarnation)
		return false;
	s->incarnation = q->at.incarnation;
	f.began_ms = clock_ms();
	f.newest = q->at.last.mark.seq;
	post_window_add(w, f);
	return true;
}

/* Returns whether the collector may delay its answer to the latest batch,
 * because neither a backlog nor a caller is waiting for it. */
static bool may_delay_answer(const struct post_sender *s)
{
	const struct post_flight *f = post_window_latest(&s->window);

	if (s->queue->is_urgent || !s->queue->has_fresh_outcome)
		return false;
	return s->window.count == 1 && f->last.seq == f->newest &&
	       !s->attempt.left_backlog;
}

static void send_next_batch(struct post_queues *all, struct post_sender *s)
	NEEDS(all->mu)
{
	struct post_queue *q = s->queue;
	SCOPED_BUF batch = {};
	bool failed = !pack_batch(all, s, &batch);

	if (!failed && may_delay_answer(s))
		post_batch_allow_late_answer(&batch);
	if (q->is_urgent)
		s->pace.retry_ms = 0;
	q->is_urgent = false;
	if (!failed && q->at.last.mark.seq > 0) {
		send_batch(all, s, bytes_of(&batch));
	} else {
		disconnect_and_reset_window(all, s);
		end_attempt(s,
			    (struct post_attempt){ clock_ms(), .failed = failed,
						   .had_posts = failed });
	}
}

/* Sends another batch or awaits an answer, while batches are in flight. After a
 * failure, pipelining resumes only when the batch size is back at its
 * maximum. */
static void send_ahead_or_await_answer(struct post_queues *all,
				       struct post_sender *s) NEEDS(all->mu)
{
	bool sends = s->size.room == POST_LINES_MAX &&
		     post_window_is_open(&s->window);

	mutex_unlock(&all->mu);
	sends = sends && post_may_send_ahead(&s->delivery);
	mutex_lock(&all->mu);
	if (s->incarnation != s->queue->at.incarnation)
		retry_on_new_connection(all, s);
	else if (sends)
		send_next_batch(all, s);
	else
		await_answer(all, s);
}

/* --- waiting until the next batch is due --- */

bool post_queue_must_probe(const struct post_queue *q, int64_t asked_ms)
{
	for (const struct post_queue *o = q->all->first; o != nullptr;
	     o = o->next)
		if (o->collector_run != q->collector_run &&
		    o->collector_run_ms >= asked_ms &&
		    strcmp(o->spool.id.machine, q->spool.id.machine) == 0)
			return true;
	return false;
}

static int64_t next_send_ms(const struct post_sender *s)
{
	const struct post_queue *q = s->queue;
	int64_t hurry_ms =
		s->attempt.failed ? s->attempt.ended_ms + HURRY_MS : 0;

	if (waiting_posts(&q->at) == 0)
		return post_queue_must_probe(q, s->attempt.began_ms)
			       ? 0
			       : s->pace.probe_ms;
	if (clock_ms() < q->transfer.resume_ms)
		return q->transfer.resume_ms;
	if (s->pace.retry_ms == 0 && waiting_bytes(&q->at) >= POST_LINES_MAX)
		return 0;
	return q->is_urgent ? MIN(hurry_ms, s->pace.send_ms) : s->pace.send_ms;
}

static bool is_collector_unreachable(const struct post_queue *q)
{
	return waiting_posts(&q->at) > 0 &&
	       (q->outcome == POST_ABSENT || q->outcome == POST_CUT_OFF);
}

static bool has_new_neighbor_since(struct hub *hub, int64_t since_ms)
{
	struct neighbor neighbors[LINK_SLOTS];
	size_t n = hub_neighbors(hub, neighbors);

	for (size_t i = 0; i < n; i++)
		if (neighbors[i].since_ms > since_ms)
			return true;
	return false;
}

/* Closes a stale connection, and retries early if a new neighbor has appeared.
 * A pause cuts the window to one batch, as the bandwidth may have changed. */
static void check_idle_connection(struct post_queues *all,
				  struct post_sender *s) NEEDS(all->mu)
{
	bool is_absent = is_collector_unreachable(s->queue);

	mutex_unlock(&all->mu);
	if (!post_may_reuse_connection(&s->delivery))
		post_disconnect(&s->delivery);
	if (s->delivery.call == nullptr ||
	    clock_ms() > s->attempt.ended_ms + HELD_MS)
		post_window_reset(&s->window);
	if (is_absent &&
	    has_new_neighbor_since(all->me->hub, s->attempt.began_ms))
		s->pace = post_retry_on_new_link(s->pace, clock_ms());
	s->check_ms = clock_ms() + CHECK_MS;
	mutex_lock(&all->mu);
}

/* With no batch in flight, sends the next one if it is due, or else waits. */
static void send_when_due(struct post_queues *all, struct post_sender *s)
	NEEDS(all->mu)
{
	int64_t until_ms = next_send_ms(s);

	if (s->delivery.call != nullptr || is_collector_unreachable(s->queue))
		until_ms = MIN(until_ms, s->check_ms);
	if (s->queue->spool.id.has_files)
		until_ms = MIN(until_ms, s->queue->sweep_ms);
	if (clock_ms() < until_ms) {
		(void)cond_wait_until(&all->changed, &all->mu, until_ms);
		return;
	}
	check_idle_connection(all, s);
	if (clock_ms() >= next_send_ms(s))
		send_next_batch(all, s);
}

/* --- the queue's thread --- */

/* Deletes surplus handled posts, and saves the queue's position. Returns false
 * if neither is due. */
static bool trim_handled_posts(struct post_queues *all, struct post_sender *s)
	NEEDS(all->mu)
{
	struct post_queue *q = s->queue;
	struct post_space space = { queue_limit(all), all->count,
				    waiting_bytes(&q->at),
				    spool_trimmable_bytes(&q->at),
				    .disk_is_tight = q->at.disk_is_tight };
	bool is_stale = space.waiting == 0 &&
			q->at.handled.mark.seq - UNSAVED_MAX > q->at.noted;
	bool is_due = is_stale || q->at.has_unused_parts;
	long long excess;

	for (const struct post_queue *o = all->first; o != nullptr; o = o->next)
		space.kept_by_others +=
			o != q ? spool_trimmable_bytes(&o->at) : 0;
	excess = post_bytes_to_trim(&space);
	if ((excess == 0 && !is_due) || clock_ms() < s->trim_ms)
		return false;
	post_queue_hold(all, q);
	(void)spool_trim(&q->spool, excess);
	if (!post_queue_release(all, q))
		s->trim_ms = clock_ms() + POST_PACE_MS;
	return true;
}

static void *run_sender(void *queue)
{
	struct post_queue *q = queue;
	struct post_queues *all = q->all;
	struct post_sender s = { q,
				 { all->me, q->spool.id.machine, is_cancelled,
				   .ctx = q,
				   .has_files = q->spool.id.has_files },
				 .window.limit = POST_WINDOW_FIRST,
				 .size.room = POST_LINES_MAX };

	mutex_lock(&all->mu);
	while (!is_cancelled(q)) {
		if (trim_handled_posts(all, &s) ||
		    (q->spool.id.has_files && file_queue_sweep(all, q)))
			continue;
		if (s.window.count > 0)
			send_ahead_or_await_answer(all, &s);
		else
			send_when_due(all, &s);
	}
	mutex_unlock(&all->mu);
	post_disconnect(&s.delivery);
	buf_free(&s.delivery.reason);
	return nullptr;
}

/* The thread of a queue of rejected posts. It sends nothing, but reopens the
 * file after a disk error, so that reports count the posts again. */
static void *run_rejected_queue_thread(void *queue)
{
	struct post_queue *q = queue;
	struct post_queues *all = q->all;
	int64_t retry_ms = 0;

	mutex_lock(&all->mu);
	while (!is_cancelled(q)) {
		if (clock_ms() >= q->fault_ms) {
			cond_wait(&all->changed, &all->mu);
		} else if (clock_ms() < retry_ms) {
			(void)cond_wait_until(&all->changed, &all->mu,
					      retry_ms);
		} else {
			post_queue_hold(all, q);
			(void)post_queue_release(all, q);
			retry_ms = clock_ms() + POST_PACE_MS;
		}
	}
	mutex_unlock(&all->mu);
	return nullptr;
}

struct post_queue *post_queue_find_or_add(struct post_queues *all,
					  const struct spool_name *id)
{
	struct post_queue *q = post_queue_find(all, id);

	if (q != nullptr)
		return q;
	q = calloc(1, sizeof *q);
	if (q == nullptr)
		return nullptr;
	q->all = all;
	q->spool.id = *id;
	q->spool.log = all->me->log;
	q->spool.sender = id->is_rejected ? nullptr : all->me;
	if (thread_start(&q->thread,
			 id->is_rejected ? run_rejected_queue_thread
					 : run_sender,
			 q, "post") != ERR_OK) {
		free(q);
		return nullptr;
	}
	LL_APPEND(all->first, q);
	if (id->is_rejected)
		q->outcome = POST_REFUSED;
	else
		all->count++;
	return q;
}

void post_queue_remove(struct post_queues *all, struct post_queue *q)
{
	q->removed = true;
	LL_DELETE(all->first, q);
	if (!q->spool.id.is_rejected)
		all->count--;
	cond_broadcast(&all->changed);
	while (q->callers > 0)
		cond_wait(&all->changed, &all->mu);
	mutex_unlock(&all->mu);
	thread_join(q->thread);
	spool_close(&q->spool);
	free(q);
	mutex_lock(&all->mu);
}
