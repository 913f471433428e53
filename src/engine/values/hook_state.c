/* Gives access to the value hook's queue, and reports its state. */
#include "engine/values/values_impl.h"

#include "io/os/clock.h"

void values_set_alarm(struct values *v, int64_t time_ms)
{
	if (atomic_exchange(&v->alarm_ms, time_ms) > time_ms)
		values_wake(v);
}

static const char all_keys[] = "> " FILE_PREFIX ">";

/* Queues the next matching keys for a rerun. Returns whether more may be
 * left. */
static bool rerun_next_keys(struct hook_queue *q, const struct key_filter *f,
			    uint64_t *position, struct rerun *out)
{
	int effort = SEARCH_EFFORT;
	uint32_t slot;

	while ((slot = table_next_match(q->table, position, f, &effort)) !=
	       INDEX_NONE) {
		const struct value *v = table_at(q->table, slot);
		enum err e = ERR_NOT_FOUND;

		if (f->text != all_keys || !deletion_needs_no_run(v))
			e = hook_queue_rerun(q, slot, clock_ms());
		out->keys += e == ERR_OK;
		out->short_of_memory |= e == ERR_NOMEM;
	}
	out->serial = q->table->serial;
	return *position < q->table->serial;
}

struct rerun values_rerun(struct values *v, const char *filter)
{
	struct key_filter f =
		key_filter_of(*filter != '\0' ? filter : all_keys);
	struct rerun r = { 0 };
	uint64_t position = 0;

	for (bool more = true; more;) {
		more = rerun_next_keys(values_lock_hook(v), &f, &position, &r);
		values_unlock_hook(v);
	}
	values_notify_synced(v);
	return r;
}

bool values_name_failed(struct values *v, struct buf *out)
{
	const struct hook_queue *q = values_lock_hook(v);
	struct key_state failed[FAILED_KEYS_SHOWN];
	size_t n = hook_queue_failures(q, failed, FAILED_KEYS_SHOWN);
	bool lacks_content = hook_queue_lacks_only_content(q);

	for (size_t i = 0; i < n; i++)
		buf_fmt(out, "%s%.*s", i > 0 ? ", " : "", (int)failed[i].key.n,
			failed[i].key.at);
	if (q->failed > n)
		buf_fmt(out, " and %zu more", q->failed - n);
	values_unlock_hook(v);
	return lacks_content;
}
