/* Gives access to the value hook's queue, and reports its state. */
#include "values/values_impl.h"

#include "base/payload64.h"
#include "io/os/clock.h"

void values_set_alarm(struct values *v, int64_t time_ms)
{
	if (atomic_exchange(&v->alarm_ms, time_ms) > time_ms)
		values_wake(v);
}

/* Marks one part of the keys. Returns whether more are left. */
static bool rerun_part(struct hook_queue *q, const struct key_filter *f,
		       uint64_t *position, struct rerun *out)
{
	int effort = SEARCH_EFFORT;
	uint32_t slot;

	while ((slot = table_next_match(q->table, position, f, &effort)) !=
	       INDEX_NONE) {
		const struct value *v = table_at(q->table, slot);
		enum err e = ERR_NOT_FOUND;

		if (*f->text != '\0' || !mark_settles_deletion(v))
			e = hook_queue_rerun(q, slot, clock_ms());
		out->keys += e == ERR_OK;
		out->short_of_memory |= e == ERR_NOMEM;
	}
	out->serial = q->table->serial;
	return *position < q->table->serial;
}

struct rerun values_rerun(struct values *v, const char *filter)
{
	struct key_filter f = key_filter_of(filter);
	struct rerun r = { 0 };
	uint64_t position = 0;

	for (bool more = true; more;) {
		more = rerun_part(values_lock_hook(v), &f, &position, &r);
		values_unlock_hook(v);
	}
	values_notify_synced(v);
	return r;
}

void values_name_failed(struct values *v, struct buf *out)
{
	const struct hook_queue *q = values_lock_hook(v);
	struct key_state failed[FAILED_KEYS_SHOWN];
	size_t n = hook_queue_failures(q, failed, FAILED_KEYS_SHOWN);

	for (size_t i = 0; i < n; i++)
		buf_fmt(out, "%s%.*s", i > 0 ? ", " : "", (int)failed[i].key.n,
			failed[i].key.at);
	if (q->failed > n)
		buf_fmt(out, " and %zu more", q->failed - n);
	values_unlock_hook(v);
}

/* --- views --- */

/* Copies a text of a view into `store`, which has room reserved for all of
 * them, so that earlier copies do not move. */
static struct plain_text keep(struct buf *store, struct plain_text text)
{
	size_t at = store->len;

	buf_add(store, text.at, text.n);
	return (struct plain_text){ store->data + at, text.n };
}

static void add_failure(const struct key_state *s, struct msg_view *view,
			struct buf *store)
{
	size_t at = store->len;

	payload64_add(store, s->output.at, s->output.n);
	view->output = (struct plain_text){ store->data + at, store->len - at };
	view->status = s->status;
	view->retries = s->retries;
	view->failing_ms = (uint64_t)(clock_ms() - s->failed_ms) + 1;
}

static struct plain_text keep_failed_keys(const struct hook_queue *q,
					  struct buf *store)
{
	struct key_state failed[FAILED_KEYS_SHOWN];
	size_t n = hook_queue_failures(q, failed, FAILED_KEYS_SHOWN);
	size_t at = store->len;

	for (size_t i = 0; i < n; i++) {
		buf_str(store, i > 0 ? " " : "");
		buf_add(store, failed[i].key.at, failed[i].key.n);
	}
	return (struct plain_text){ store->data + at, store->len - at };
}

static void view_summary(struct values *v, bool detailed, struct msg_view *view,
			 struct buf *store)
{
	const struct hook_queue *q = values_lock_hook(v);
	struct key_state s = hook_queue_summary(q);

	view->says_hook = true;
	view->hook = s.state;
	view->failed = q->failed;
	view->waiting = q->tasks - q->failed;
	view->total = table_total(q->table);
	if (detailed && s.state == APPLY_FAILED) {
		view->key = keep(store, s.key);
		view->keys = keep_failed_keys(q, store);
		add_failure(&s, view, store);
	}
	values_unlock_hook(v);
}

/* Describes the key's current record, which is that of the Look or a newer one.
 */
static void view_record(struct values *v, const struct msg_look *m,
			struct msg_view *view, struct buf *store)
{
	const struct hook_queue *q = values_lock_hook(v);
	const struct value *value = table_find(q->table, m->key);
	struct record r = value_record(value);

	view->says_winner = memcmp(&value->id, &m->id, sizeof m->id) != 0;
	if (view->says_winner)
		view->winner = record_digest(&r);
	if (m->applied) {
		struct key_state s = hook_queue_state(q, m->key);

		view->hook = s.state;
		view->unchanged = value->unchanged;
		if (view->says_winner)
			view->writer = keep(store, r.writer);
		if (s.state == APPLY_FAILED)
			add_failure(&s, view, store);
	}
	values_unlock_hook(v);
}

/* Starts a run if the key's mark is no proof. Returns false without memory. */
static bool demand_run(struct values *v, struct plain_text key)
{
	struct hook_queue *q = values_lock_hook(v);
	enum err e =
		hook_queue_demand(q, table_slot(q->table, key), clock_ms());

	values_unlock_hook(v);
	if (e == ERR_OK)
		values_notify_synced(v);
	return e != ERR_NOMEM;
}

/* A record counts only once it is on disk: after a crash, the hook could
 * otherwise run for an earlier one. */
void values_view(struct values *v, const struct msg_look *m,
		 struct msg_view *view, struct buf *store, struct waker *w)
{
	bool ready = buf_reserve(store, TOPIC_MAX + FAILED_KEYS_BYTES +
						2 * APPLY_OUTPUT_MAX);

	view->has_value &= ready;
	view->says_hook = m->applied;
	view->hook = APPLY_WAITING;
	if (ready && !m->names_value && !m->names_message)
		view_summary(v, m->applied, view, store);
	if (view->has_value && m->fresh)
		view->has_value = demand_run(v, m->key);
	if (!view->has_value)
		return;
	view_record(v, m, view, store);
	if (!v->persistent || (m->applied && view->hook > APPLY_APPLIED) ||
	    disk_sync_value(v, m->key, w))
		return;
	if (view->hook == APPLY_APPLIED)
		view->hook = APPLY_WAITING;
	else
		view->has_value = false;
}
