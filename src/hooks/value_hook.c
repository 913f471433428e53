/* Runs the hook `value` for one key after the other, in the pool of the hooks.
 * A record is synced before its hook starts, so that not even a power loss can
 * bring an older one back. */
#include "hooks/hooks_impl.h"

#include <string.h>

/* Takes the next record, and marks it as running. */
static bool take_next(struct hooks *h)
{
	struct value_feed *f = &h->values;
	char filter[TOPIC_FILTER_MAX];
	struct bytes one;
	struct record r;

	mutex_lock(&h->mu);
	memcpy(filter, h->config.value_keys, sizeof filter);
	mutex_unlock(&h->mu);
	if (!values_next_unhandled(h->me->values, &f->position, filter,
				   &f->record))
		return false;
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

/* Returns whether there may be more to do without a further change. */
static bool step(struct hooks *h)
{
	struct value_feed *f = &h->values;
	bool failing = values_disk_is_failing(h->me->values);

	if (atomic_exchange(&f->rewinds, false) || failing) {
		f->position = 0;
		buf_free(&f->record);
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
