/* Runs the hook `value` for one key after the other, in the pool of the hooks.
 * A record is synced before its hook starts, so that not even a power loss can
 * bring an older one back. After a start, stored values may be stale, so only
 * local writes run until the table is current. */
#include "hooks/hooks_impl.h"

#include <string.h>

/* Takes the next record, and marks it as running. */
static bool take_next(struct hooks *h)
{
	struct value_feed *f = &h->values;
	char filter[TOPIC_FILTER_MAX];
	struct bytes one;
	struct record r;
	bool local;

	mutex_lock(&h->mu);
	memcpy(filter, h->config.value_keys, sizeof filter);
	mutex_unlock(&h->mu);
	do {
		buf_free(&f->record);
		if (!values_next_unhandled(h->me->values, &f->position, filter,
					   &f->record, &local))
			return false;
	} while (f->takes_all ? local && f->position <= f->local_end : !local);
	one = bytes_of(&f->record);
	if (!record_next(&one, &r)) { /* out of memory */
		f->rewinds = f->stalled = true;
		return false;
	}
	f->serial = values_mark(h->me->values, &r, false);
	return true;
}

/* A run that fails stays unhandled until the next reload, start or write. */
static void run_record(struct hooks *h)
{
	struct bytes one = bytes_of(&h->values.record);
	struct record r;
	struct call call = { .hooks = h,
			     .news.what = HOOK_VALUE,
			     .time_ms = clock_wall_ms(),
			     .value = &r };

	if (record_next(&one, &r) && run_command(&call) && call.succeeded)
		(void)values_mark(h->me->values, &r, true);
	buf_free(&h->values.record);
}

/* Ends the wait after the start if that is due. Returns whether it is over. */
static bool try_release(struct hooks *h)
{
	struct value_outlook o = values_outlook(h->me->values);
	bool current = o.exchange == EXCHANGE_DONE || o.company == VALUES_ALONE;

	if (!current && clock_ms() < h->values.release_ms)
		return h->values.released;
	if (!atomic_exchange(&h->values.released, true) && !current)
		log_warn(h->me->log, "hook",
			 "no neighbor has sent its values within %d s; the "
			 "value hook now runs for stored values, which may be "
			 "stale",
			 HOOKS_VALUES_MS / 1000);
	return true;
}

/* Returns whether there may be more to do without a further change. */
static bool step(struct hooks *h)
{
	struct value_feed *f = &h->values;
	bool failing = values_disk_is_failing(h->me->values);

	if (atomic_exchange(&f->rewinds, false) || failing) {
		f->position = f->local_end = 0;
		buf_free(&f->record);
	}
	if (!f->takes_all && try_release(h)) {
		f->takes_all = true;
		f->local_end = f->position;
		f->position = 0;
	}
	if (failing || (f->record.len == 0 && !take_next(h)) ||
	    !values_sync(h->me->values, f->serial))
		return false;
	run_record(h);
	return true;
}

static void submit(struct hooks *h)
{
	if (pool_submit(h->pool, &h->values.job) == ERR_OK)
		return;
	h->values.stalled = true;
	h->values.calls = 0;
}

static void wake(void *hooks)
{
	struct hooks *h = hooks;

	if (h->values.calls++ == 0)
		submit(h);
}

/* One value for each job lets the other hooks take turns. */
static void run(struct job *job, struct waker *w, bool stopped)
{
	struct value_feed *f = (void *)job;
	struct hooks *h = f->watch.ctx;
	unsigned calls = f->calls;

	(void)w;
	if (!stopped && !h->finishing && (h->wanted & 1u << HOOK_VALUE) != 0) {
		values_watch(h->me->values, &f->watch);
		f->calls += step(h);
	}
	if (atomic_fetch_sub(&f->calls, calls) != calls)
		submit(h);
}

void value_hook_start(struct hooks *h)
{
	if (h->me->values == NULL || !h->me->begun ||
	    (h->wanted & 1u << HOOK_VALUE) == 0)
		return;
	if (h->values.job.run == NULL) {
		h->values.job.run = run;
		h->values.watch =
			(struct value_watch){ .wake = wake, .ctx = h };
	}
	h->values.rewinds = true;
	wake(h);
}

void value_hook_end(struct hooks *h)
{
	if (h->me->values != NULL)
		values_unwatch(h->me->values, &h->values.watch);
	buf_free(&h->values.record);
}

/* The answers of the seeds wake no watch, so this polls. */
int hooks_await_values(struct hooks *h)
{
	if (h == NULL || h->values.job.run == NULL || h->values.released)
		return -1;
	if (!try_release(h))
		return VALUES_TICK_MS;
	wake(h);
	return -1;
}

void hooks_repeat_failed(struct hooks *h)
{
	if (h != NULL)
		value_hook_start(h);
}

void hooks_retry(struct hooks *h)
{
	if (h != NULL && atomic_exchange(&h->values.stalled, false))
		wake(h);
}
