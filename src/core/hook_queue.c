#include "core/hook_queue.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#define RETRY_FIRST_MS 1000
#define NO_MEMORY_MS 1000 /* until the next try */
#define BATCH_QUIET_MS 200
#define BATCH_WAIT_MAX_MS 5000

/* A mark is one of these, or a hash of the data and the command of the key's
 * last run, which has succeeded. */
enum { MARK_ABSENT, MARK_UNFINISHED, MARK_HASHES };

struct task {
	uint32_t slot;
	enum task_list list;
	uint64_t serial;  /* of the record that was last taken in */
	int64_t since_ms; /* when it began to wait */
	uint64_t mark;    /* while running: the mark that a success sets */
	bool outdated;    /* running: the key has been written since */
	uint64_t failure; /* the number of the run that failed for it, or 0 */
	uint8_t status;   /* of that run */
	struct task *prev, *next;
};

static int64_t earlier(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

/* --- marks --- */

static uint64_t short_hash(const void *bytes, size_t n)
{
	struct hash hash = hash_of(bytes, n);
	uint64_t number = 0;

	for (size_t i = 0; i < 7; i++)
		number = number << 8 | hash.b[i];
	return number;
}

static uint64_t mark_of(const struct hook_queue *q, const struct value *v)
{
	struct record r = value_record(v);

	return r.deleted ? MARK_ABSENT
			 : MARK_HASHES +
				   (short_hash(r.data.at, r.data.n) ^ q->salt);
}

/* Sets the key's mark, and advances the table's serial so that it is saved. */
static void set_mark(struct hook_queue *q, uint32_t slot, uint64_t mark)
{
	struct value *v = table_at(q->table, slot);

	if (v->handled == mark)
		return;
	v->handled = mark;
	q->table->serial++;
	q->marked.failed = false;
	buf_add(&q->marked, &slot, sizeof slot);
}

/* Returns whether the key's last run has succeeded for its current data. A mark
 * of release 0.4.0 covers no command, and passes to the current one. */
static bool is_applied(struct hook_queue *q, uint32_t slot)
{
	const struct value *v = table_at(q->table, slot);
	uint64_t mark = mark_of(q, v);

	if (mark != MARK_ABSENT &&
	    v->handled == MARK_HASHES + ((mark - MARK_HASHES) ^ q->salt))
		set_mark(q, slot, mark);
	return v->handled == mark;
}

static bool covers(const struct hook_queue *q, const struct value *v)
{
	struct plain_text key = value_record(v).key;

	return q->wanted && !is_machine_key(key) &&
	       topic_passes(q->keys, key.at, key.n);
}

/* --- tasks --- */

static struct task **places(const struct hook_queue *q)
{
	return (void *)q->by_slot.data;
}

static struct task *task_at(const struct hook_queue *q, uint32_t slot)
{
	return slot < q->by_slot.len / sizeof(struct task *) ? places(q)[slot]
							     : NULL;
}

static void set_failure(struct hook_queue *q, struct task *t, uint64_t number)
{
	q->failed += (size_t)(number != 0) - (t->failure != 0);
	t->failure = number;
}

static void link_task(struct hook_queue *q, struct task *t, enum task_list to)
{
	t->list = to;
	DL_APPEND(q->lists[to], t);
}

static void unlink_task(struct hook_queue *q, struct task *t)
{
	DL_DELETE(q->lists[t->list], t);
}

static void move(struct hook_queue *q, struct task *t, enum task_list to)
{
	unlink_task(q, t);
	link_task(q, t, to);
}

static void move_all(struct hook_queue *q, enum task_list from,
		     enum task_list to)
{
	while (q->lists[from] != NULL)
		move(q, q->lists[from], to);
}

/* Returns a new task in TASKS_HELD, or NULL. */
static struct task *add_task(struct hook_queue *q, uint32_t slot)
{
	size_t size = ((size_t)slot + 1) * sizeof(struct task *);
	struct task *t = NULL;

	q->by_slot.failed = false;
	while (q->by_slot.len < size && !q->by_slot.failed)
		buf_add(&q->by_slot, (const void *)&t, sizeof(struct task *));
	if (q->by_slot.failed || (t = calloc(1, sizeof *t)) == NULL)
		return NULL;
	t->slot = slot;
	places(q)[slot] = t;
	q->tasks++;
	link_task(q, t, TASKS_HELD);
	return t;
}

static void remove_task(struct hook_queue *q, struct task *t)
{
	set_failure(q, t, 0);
	unlink_task(q, t);
	places(q)[t->slot] = NULL;
	q->tasks--;
	free(t);
}

/* Removes the task if its key needs no run. Returns whether it did. */
static bool remove_if_done(struct hook_queue *q, struct task *t)
{
	if (covers(q, table_at(q->table, t->slot)) && !is_applied(q, t->slot))
		return false;
	remove_task(q, t);
	return true;
}

/* Moves the task to that list, or holds it. Stored values may be stale after a
 * start, so only local writes run before hook_queue_release. */
static void enqueue(struct hook_queue *q, struct task *t, enum task_list to,
		    int64_t now_ms)
{
	bool may_run = q->released || table_at(q->table, t->slot)->local;

	set_failure(q, t, 0);
	t->since_ms = now_ms;
	move(q, t, may_run ? to : TASKS_HELD);
}

void hook_queue_free(struct hook_queue *q)
{
	for (uint32_t slot = 0; q->tasks > 0; slot++)
		if (task_at(q, slot) != NULL)
			remove_task(q, task_at(q, slot));
	buf_free(&q->by_slot);
	buf_free(&q->marked);
}

/* --- changes --- */

void hook_queue_configure(struct hook_queue *q, const struct config_hooks *c,
			  const char *name)
{
	const char *command = c->command[HOOK_VALUE];

	q->wanted = *command != '\0';
	memcpy(q->keys, c->value_keys, sizeof q->keys);
	q->salt = short_hash(command, strlen(command));
	q->share_ms = (int64_t)(short_hash(name, strlen(name)) %
				(uint64_t)(c->value_spread_ms + 1));
	q->retry_max_ms = c->value_retry_ms;
	q->batch = c->value_batch;
	q->reloaded = true;
	q->position = 0;
	for (uint32_t slot = 0; slot < q->by_slot.len / sizeof(struct task *);
	     slot++) {
		struct task *t = task_at(q, slot);

		if (t == NULL)
			continue;
		if (t->list == TASKS_RUNNING)
			set_failure(q, t, 0);
		else if (!covers(q, table_at(q->table, slot)))
			remove_task(q, t);
		else if (t->failure != 0)
			enqueue(q, t, TASKS_URGENT, t->since_ms);
	}
}

/* Creates, updates or removes the task of a changed key. A key that is already
 * waiting keeps its place. Returns false when out of memory. */
static bool take_in(struct hook_queue *q, uint32_t slot, int64_t now_ms)
{
	const struct value *v = table_at(q->table, slot);
	struct task *t = task_at(q, slot);
	bool running = t != NULL && t->list == TASKS_RUNNING;

	if (q->marks_lost && v->handled == MARK_ABSENT)
		set_mark(q, slot, MARK_UNFINISHED);
	if (!running && is_applied(q, slot)) {
		if (t != NULL)
			remove_task(q, t);
		return true;
	}
	if (t == NULL && (t = add_task(q, slot)) == NULL)
		return false;
	if (t->serial == v->serial)
		return true;
	t->serial = v->serial;
	t->outdated = true;
	q->changed_ms = now_ms;
	if (running)
		set_failure(q, t, 0);
	else if (t->list == TASKS_HELD || t->failure != 0 ||
		 (!q->released && !v->local))
		enqueue(q, t, TASKS_CHANGED, now_ms);
	return true;
}

/* Schedules the failed keys, with exponential backoff. One timer serves all of
 * them, and starts when a round of retries is over. */
static void update_retries(struct hook_queue *q, int64_t now_ms)
{
	if (q->retry_max_ms == 0 || q->lists[TASKS_FAILED] == NULL ||
	    q->lists[TASKS_RETRY] != NULL)
		return;
	if (q->retry_ms == INT64_MAX && q->lists[TASKS_RUNNING] == NULL)
		q->retry_ms = now_ms + q->pause_ms;
	if (now_ms < q->retry_ms)
		return;
	move_all(q, TASKS_FAILED, TASKS_RETRY);
	q->retried_ms = now_ms;
	q->retry_ms = INT64_MAX;
	q->pause_ms = earlier(2 * q->pause_ms, q->retry_max_ms);
}

bool hook_queue_update(struct hook_queue *q, int64_t now_ms)
{
	struct key_filter filter = key_filter_of(q->keys);
	int effort = SEARCH_EFFORT;

	q->short_of_memory = false;
	while (q->wanted && q->position < q->table->serial) {
		uint64_t position = q->position;
		uint32_t slot;

		if (effort <= 0)
			return true;
		slot = table_next_match(q->table, &position, &filter, &effort);
		if (slot != INDEX_NONE) {
			q->short_of_memory = !take_in(q, slot, now_ms);
			/* Its data has been hashed. */
			effort -= (int)table_at(q->table, slot)->size / 16;
		}
		if (q->short_of_memory)
			break;
		q->position = position;
	}
	if (q->released && q->table->complete && !q->short_of_memory)
		q->marks_lost = false;
	update_retries(q, now_ms);
	return false;
}

void hook_queue_release(struct hook_queue *q)
{
	q->released = true;
	move_all(q, TASKS_HELD, TASKS_URGENT);
}

enum err hook_queue_rerun(struct hook_queue *q, uint32_t slot, int64_t now_ms)
{
	const struct value *v = table_at(q->table, slot);
	struct task *t = task_at(q, slot);

	if (!covers(q, v))
		return ERR_NOT_FOUND;
	if (t == NULL && (t = add_task(q, slot)) == NULL)
		return ERR_NOMEM;
	set_mark(q, slot, MARK_UNFINISHED);
	set_failure(q, t, 0);
	t->serial = v->serial;
	t->mark = MARK_UNFINISHED; /* a run that has begun does not count */
	q->changed_ms = now_ms;
	if (t->list != TASKS_RUNNING)
		enqueue(q, t, TASKS_URGENT, now_ms);
	return ERR_OK;
}

/* --- runs --- */

/* Returns the task that is due first, and sets when; or NULL. New values go
 * before retries. */
static struct task *next_task(const struct hook_queue *q, int64_t now_ms,
			      int64_t *due_ms)
{
	struct task *urgent = q->lists[TASKS_URGENT];
	struct task *changed = q->lists[TASKS_CHANGED];
	struct task *retry = q->lists[TASKS_RETRY];

	*due_ms = changed != NULL ? changed->since_ms + q->share_ms : INT64_MAX;
	if (urgent != NULL) {
		*due_ms = urgent->since_ms;
		return urgent;
	}
	if (retry == NULL || *due_ms <= now_ms)
		return changed;
	*due_ms = q->retried_ms;
	return retry;
}

/* A batch waits for a pause in the changes, but at most BATCH_WAIT_MAX_MS. */
int64_t hook_queue_due_ms(const struct hook_queue *q, int64_t now_ms)
{
	int64_t due_ms, quiet_ms = q->changed_ms + BATCH_QUIET_MS;

	if (next_task(q, now_ms, &due_ms) != NULL && q->batch &&
	    quiet_ms > due_ms)
		due_ms = earlier(quiet_ms, due_ms + BATCH_WAIT_MAX_MS);
	if (q->retry_max_ms > 0 && q->lists[TASKS_RETRY] == NULL &&
	    q->lists[TASKS_FAILED] != NULL)
		due_ms = earlier(due_ms, q->retry_ms);
	return q->short_of_memory ? earlier(due_ms, now_ms + NO_MEMORY_MS)
				  : due_ms;
}

static void begin_task(struct hook_queue *q, struct task *t,
		       struct buf *records)
{
	const struct value *v = table_at(q->table, t->slot);

	if (remove_if_done(q, t))
		return;
	t->mark = mark_of(q, v);
	t->outdated = false;
	move(q, t, TASKS_RUNNING);
	set_mark(q, t->slot, MARK_UNFINISHED);
	buf_add(records, v->encoded, v->size);
}

/* A batch takes every key that waits or has failed, so that the service behind
 * the hook restarts once. */
void hook_queue_begin(struct hook_queue *q, int64_t now_ms, struct buf *records)
{
	int64_t due_ms;
	struct task *first = next_task(q, now_ms, &due_ms);

	if (first == NULL || due_ms > now_ms)
		return;
	q->reloaded = false;
	if (!q->batch)
		begin_task(q, first, records);
	for (int i = TASKS_URGENT; q->batch && i <= TASKS_FAILED; i++)
		while (q->lists[i] != NULL)
			begin_task(q, q->lists[i], records);
}

/* Resets the backoff, so that a key's first failure is retried soon. */
static void hasten_retry(struct hook_queue *q, int64_t now_ms)
{
	q->pause_ms = earlier(RETRY_FIRST_MS, q->retry_max_ms);
	if (q->lists[TASKS_FAILED] == NULL ||
	    q->retry_ms > now_ms + q->pause_ms)
		q->retry_ms = now_ms + q->pause_ms;
}

static void end_task(struct hook_queue *q, struct task *t,
		     const struct run_end *end, int64_t now_ms)
{
	bool again = t->mark == MARK_UNFINISHED || q->reloaded ||
		     end->result == RUN_ABANDONED;

	if (end->result == RUN_SUCCEEDED)
		set_mark(q, t->slot, t->mark);
	if (remove_if_done(q, t))
		return;
	if (again || t->outdated || end->result == RUN_SUCCEEDED) {
		enqueue(q, t, again ? TASKS_URGENT : TASKS_CHANGED, now_ms);
		return;
	}
	if (t->failure == 0)
		hasten_retry(q, now_ms);
	set_failure(q, t, q->failures);
	t->status = end->status;
	move(q, t, TASKS_FAILED);
}

void hook_queue_end(struct hook_queue *q, const struct run_end *end,
		    int64_t now_ms)
{
	if (end->result == RUN_FAILED)
		q->kept[++q->failures % HOOK_FAILURES_KEPT] = *end;
	for (struct task *t = q->lists[TASKS_RUNNING], *next; t != NULL;
	     t = next) {
		next = t->next;
		end_task(q, t, end, now_ms);
	}
}

/* --- states --- */

static enum apply_state state_of(const struct hook_queue *q,
				 const struct value *v, const struct task *t)
{
	if (!covers(q, v))
		return APPLY_NO_HOOK;
	if (v->handled == mark_of(q, v))
		return APPLY_APPLIED;
	if (t != NULL && t->failure != 0)
		return APPLY_FAILED;
	return t != NULL && t->list == TASKS_RUNNING && t->mark == mark_of(q, v)
		       ? APPLY_RUNNING
		       : APPLY_WAITING;
}

static struct key_state state_at(const struct hook_queue *q, uint32_t slot)
{
	const struct value *v = table_at(q->table, slot);
	const struct task *t = task_at(q, slot);
	struct key_state s = { state_of(q, v, t), .key = value_record(v).key };
	const struct run_end *end;

	if (t == NULL || s.state != APPLY_FAILED)
		return s;
	s.status = t->status;
	end = &q->kept[t->failure % HOOK_FAILURES_KEPT];
	if (t->failure + HOOK_FAILURES_KEPT > q->failures)
		s.output = (struct bytes){ end->output, end->output_bytes };
	return s;
}

struct key_state hook_queue_state(const struct hook_queue *q,
				  struct plain_text key)
{
	return state_at(q, table_slot(q->table, key));
}

size_t hook_queue_failures(const struct hook_queue *q, struct key_state *out,
			   size_t max)
{
	size_t n = 0;

	for (int i = TASKS_RETRY; i <= TASKS_RUNNING; i++)
		for (const struct task *t = q->lists[i]; t != NULL && n < max;
		     t = t->next)
			if (t->failure != 0)
				out[n++] = state_at(q, t->slot);
	return n;
}

/* Keys may still be missing before hook_queue_release and in an incomplete
 * table, so the summary is then not APPLY_APPLIED. */
struct key_state hook_queue_summary(const struct hook_queue *q)
{
	bool done = q->tasks == 0 && q->released && q->table->complete &&
		    !q->short_of_memory;
	struct key_state s = { .state = done ? APPLY_APPLIED : APPLY_WAITING };

	if (hook_queue_failures(q, &s, 1) == 0 && !q->wanted)
		s.state = APPLY_NO_HOOK;
	return s;
}
