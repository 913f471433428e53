/* Reports the state of the values, and wakes callers that wait for a change. */
#include "engine/values/values_impl.h"

#include "io/os/clock.h"

#include <sys/eventfd.h>
#include <utlist.h>

/* The limit on searching for changes that match a watch's filter. Beyond it,
 * the watch is woken, and its owner continues the search. */
#define WATCH_EFFORT (16 * KEY_EFFORT)

void values_watch(struct values *v, struct value_watch *w)
{
	mutex_lock(&v->mu);
	if (w->prev == nullptr)
		DL_APPEND(v->watches, w);
	mutex_unlock(&v->mu);
}

static void remove_watch_locked(struct values *v, struct value_watch *w)
	NEEDS(v->mu)
{
	DL_DELETE(v->watches, w);
	w->prev = nullptr;
}

void values_unwatch(struct values *v, struct value_watch *w)
{
	mutex_lock(&v->mu);
	if (w->prev != nullptr)
		remove_watch_locked(v, w);
	mutex_unlock(&v->mu);
}

/* Returns whether a new change may match the watch's filter. If none is found,
 * advances the watch's position past the changes that were searched. */
static bool has_matching_change(struct value_watch *w,
				const struct value_table *t)
{
	uint64_t at = *w->position;
	int effort = WATCH_EFFORT;

	if (at < t->serial &&
	    table_next_match(t, &at, w->filter, &effort) != INDEX_NONE)
		return true;
	*w->position = at;
	return at < t->serial;
}

/* Wakes the watches without a filter. If `t` is given, also wakes those whose
 * filter may match a new change. `all` wakes every watch. */
static void wake_watches(struct values *v, const struct value_table *t,
			 bool all)
{
	struct value_watch *w, *next;

	mutex_lock(&v->mu);
	DL_FOREACH_SAFE (v->watches, w, next) {
		if (all || w->filter == nullptr ||
		    (t != nullptr && has_matching_change(w, t))) {
			remove_watch_locked(v, w);
			w->wake(w->ctx);
		}
	}
	mutex_unlock(&v->mu);
}

void values_notify(void *values)
{
	struct values *v = values;

	wake_watches(v, v->table, v->refused != v->table->refused);
	v->refused = v->table->refused;
	if (v->file_serial != v->table->file_serial &&
	    v->me->content != nullptr)
		content_wake_scheduler(v->me->content);
	v->file_serial = v->table->file_serial;
	if (v->table->has_foreign_keys)
		values_wake(v);
}

void values_notify_synced(struct values *v)
{
	wake_watches(v, nullptr, false);
}

void values_wake_fd(void *fd)
{
	(void)!eventfd_write(*(int *)fd, 1);
}

void values_wake(struct values *v)
{
	values_wake_fd(&v->wake_fd);
}

struct value_outlook values_outlook(struct values *v)
{
	enum disk_state disk = v->failing ? DISK_FAILING : DISK_WORKING;

	return hub_value_outlook(v->me->hub, v->persistent ? disk : DISK_NONE);
}

struct hook_queue *values_lock_hook(struct values *v)
{
	for (;;) {
		(void)hub_lock_values(v->me->hub);
		if (!hook_queue_update(&v->hook, clock_ms()))
			return &v->hook;
		values_unlock_hook(v);
	}
}

void values_unlock_hook(struct values *v)
{
	bool unsaved = v->persistent && v->hook.marked.len > 0;

	if (!v->persistent)
		buf_free(&v->hook.marked);
	hub_unlock_values(v->me->hub);
	if (unsaved)
		values_wake(v);
}
