/* Answers requests, and reads the table for followers and the hook. */
#include "values/values_impl.h"

#include "io/os/clock.h"

/* The hook's marks are these, or a hash of the data that it has handled. */
enum { MARK_ABSENT, MARK_RUNNING, MARK_HASHES };

static bool copy_value(struct values *v, const char *key, struct buf *out)
{
	const struct value *found =
		table_find(hub_lock_values(v->me->hub), text_of(key));
	bool live = found != NULL && !value_record(found).deleted;

	if (live)
		buf_add(out, found->encoded, found->size);
	hub_unlock_values(v->me->hub);
	return live;
}

bool values_read(struct values *v, uint64_t *position, const char *filter,
		 struct buf *out)
{
	struct key_filter f = key_filter_of(filter);
	const struct value_table *t = hub_lock_values(v->me->hub);
	size_t end = out->len + RECORDS_PART_BYTES;
	int effort = SEARCH_EFFORT;
	uint32_t slot;
	bool more;

	while (out->len < end &&
	       (slot = table_next_match(t, position, &f, &effort)) !=
		       INDEX_NONE)
		buf_add(out, table_at(t, slot)->encoded,
			table_at(t, slot)->size);
	more = *position < t->serial;
	hub_unlock_values(v->me->hub);
	return more;
}

void values_begin(struct value_call *c, struct values *v,
		  const struct msg_value_request *q)
{
	*c = (struct value_call){ v, q->action,
				  .deadline_ms =
					  clock_ms() + (int64_t)q->wait_ms,
				  .result = value_request_check(q) };
	if (v == NULL)
		c->result = value_failure(VALUE_FAILED,
					  "only a daemon holds values");
	if (c->result.status == VALUE_OK && q->action >= VALUE_PUT)
		write_begin(c, q);
	else if (q->action == VALUE_MACHINES)
		*c->keys = MACHINE_MARK;
	else if (c->result.status == VALUE_OK)
		value_request_keys(q, c->keys);
}

bool values_poll(struct value_call *c, bool abort, struct buf *out)
{
	bool expired = abort || clock_ms() >= c->deadline_ms, found;
	size_t before = c->action == VALUE_GET ? out->len : 0;
	struct value_outlook o;

	if (c->write != NULL)
		return write_poll(c, expired, out);
	if (c->result.status != VALUE_OK)
		return true;
	o = values_outlook(c->values);
	found = c->action == VALUE_GET && copy_value(c->values, c->keys, out);
	if (!value_judge_read(&o, c->action, found, expired, &c->result)) {
		if (found)
			out->len = before;
		return false;
	}
	for (uint64_t at = 0; c->action == VALUE_LIST &&
			      c->result.status == VALUE_OK &&
			      values_read(c->values, &at, c->keys, out);)
		;
	return true;
}

/* --- the hook --- */

static uint64_t mark_of(const struct record *r)
{
	uint64_t mark = 0;
	struct hash hash;

	if (r->deleted)
		return MARK_ABSENT;
	hash = hash_of(r->data.at, r->data.n);
	for (size_t i = 0; i < 7; i++)
		mark = mark << 8 | hash.b[i];
	return MARK_HASHES + mark;
}

bool values_next_unhandled(struct values *v, uint64_t *position,
			   const char *filter, struct buf *out, bool *local)
{
	struct key_filter f = key_filter_of(filter);
	bool found = false, more = true;

	while (more && !found) {
		const struct value_table *t = hub_lock_values(v->me->hub);
		int effort = SEARCH_EFFORT;
		const struct value *next =
			table_at(t, table_next_match(t, position, &f, &effort));

		more = *position < t->serial;
		if (next != NULL) {
			struct record r = value_record(next);

			found = next->handled != mark_of(&r);
			*local = next->local;
		}
		if (found)
			buf_add(out, next->encoded, next->size);
		hub_unlock_values(v->me->hub);
	}
	return found;
}

uint64_t values_mark(struct values *v, const struct record *r, bool handled)
{
	uint64_t mark = handled ? mark_of(r) : MARK_RUNNING, serial;
	struct value_table *t = hub_lock_values(v->me->hub);

	table_find(t, r->key)->handled = mark;
	serial = ++t->serial;
	if (v->persistent &&
	    buf_reserve(&v->marked, RECORD_HEAD_BYTES + r->key.n))
		record_add(&v->marked, &(struct record){ .key = r->key });
	hub_unlock_values(v->me->hub);
	values_wake(v);
	return serial;
}
