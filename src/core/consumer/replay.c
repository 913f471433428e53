#include "core/consumer/replay.h"

#include <stdlib.h>

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

struct rank {
	uint64_t section;
	int64_t time_ms;
};

struct item {
	struct sub_event event;
	struct rank rank;
};

static struct item *item_array(const struct replay *r, size_t *n)
{
	*n = r->items.len / sizeof(struct item);
	return (void *)r->items.data;
}

bool replay_reserve(struct replay *r)
{
	r->items.failed = false;
	return buf_reserve(&r->items, sizeof(struct item));
}

void replay_add(struct replay *r, const struct sub_event *e, int64_t time_ms)
{
	struct item item = { *e,
			     { e->batch != NULL ? r->section : 0, time_ms } };

	buf_add(&r->items, &item, sizeof item);
	r->count++;
	r->bytes += sub_event_bytes(e, 0);
}

void replay_barrier(struct replay *r)
{
	r->section++;
}

static int compare_ranks(const struct rank *a, const struct rank *b)
{
	return a->section != b->section ? COMPARE(a->section, b->section)
					: COMPARE(a->time_ms, b->time_ms);
}

/* Orders events by run and seq. SUB_MISSED has no run, and comes first. */
static int compare_by_seq(const void *a, const void *b)
{
	const struct sub_event *x = &((const struct item *)a)->event;
	const struct sub_event *y = &((const struct item *)b)->event;
	int order;

	if (x->kind == SUB_MISSED || y->kind == SUB_MISSED)
		return (y->kind == SUB_MISSED) - (x->kind == SUB_MISSED);
	order = identity_compare(&x->range.run, &y->range.run);
	return order != 0 ? order : COMPARE(x->range.first, y->range.first);
}

static int compare_by_rank(const void *a, const void *b)
{
	const struct item *x = a, *y = b;
	int order = compare_ranks(&x->rank, &y->rank);

	return order != 0 ? order : compare_by_seq(a, b);
}

static void sort_items(struct item *v, size_t n)
{
	qsort(v, n, sizeof *v, compare_by_seq);
	/* No event may rank before its predecessor in the same run. */
	for (size_t i = 1; i < n; i++)
		if (v[i - 1].event.kind != SUB_MISSED &&
		    identity_equal(&v[i - 1].event.range.run,
				   &v[i].event.range.run) &&
		    compare_ranks(&v[i].rank, &v[i - 1].rank) < 0)
			v[i].rank = v[i - 1].rank;
	qsort(v, n, sizeof *v, compare_by_rank);
}

void replay_sort(struct replay *r, replay_filter *keep, void *ctx)
{
	size_t n, kept = 0;
	struct item *v = item_array(r, &n);

	for (size_t i = r->taken; i < n; i++)
		if (keep(ctx, &v[i].event))
			v[kept++] = v[i];
		else
			batch_release(v[i].event.batch);
	r->items.len = kept * sizeof *v;
	r->taken = 0;
	if (kept > 1)
		sort_items(v, kept);
}

bool replay_pop_event(struct replay *r, struct sub_event *out)
{
	size_t n;
	const struct item *v = item_array(r, &n);
	bool any = r->taken < n;

	if (any)
		*out = v[r->taken++].event;
	if (r->taken == n) {
		buf_free(&r->items);
		*r = (struct replay){ 0 };
	}
	return any;
}

/* --- range sets --- */

int range_compare(const struct range *a, const struct range *b)
{
	int order = identity_compare(&a->run, &b->run);

	return order != 0 ? order : (a->first > b->last) - (a->last < b->first);
}

static int compare_ranges(const void *a, const void *b)
{
	return range_compare(a, b);
}

static const struct range *range_array(const struct buf *set, size_t *n)
{
	*n = set->len / sizeof(struct range);
	return (const void *)set->data;
}

void range_set_sort(struct buf *set)
{
	if (set->len > 0)
		qsort(set->data, set->len / sizeof(struct range),
		      sizeof(struct range), compare_ranges);
}

size_t range_set_seek(const struct buf *set, const struct range *r)
{
	size_t low = 0, high;
	const struct range *v = range_array(set, &high);

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (range_compare(&v[middle], r) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

bool range_set_has(const struct buf *set, const struct range *r)
{
	size_t n, i = range_set_seek(set, r);
	const struct range *v = range_array(set, &n);

	return i < n && range_compare(&v[i], r) == 0;
}

void range_set_subtract(struct buf *out, const struct buf *set,
			const struct buf *minus)
{
	size_t n, cut_count;
	const struct range *v = range_array(set, &n);
	const struct range *cuts = range_array(minus, &cut_count);

	for (size_t i = 0; i < n; i++) {
		struct range rest = v[i];

		for (size_t j = range_set_seek(minus, &v[i]);
		     j < cut_count && range_compare(&cuts[j], &v[i]) == 0;
		     j++) {
			struct range before = { rest.run, rest.first,
						cuts[j].first - 1 };

			if (before.first <= before.last)
				buf_add(out, &before, sizeof before);
			rest.first = cuts[j].last + 1;
		}
		if (rest.first <= rest.last)
			buf_add(out, &rest, sizeof rest);
	}
}

bool range_list_extend(struct buf *list, const struct range *r)
{
	/* Look at the last few entries, because the ranges of several runs
	 * interleave. */
	const size_t recent = 16;
	struct range *v = (void *)list->data;
	size_t n = list->len / sizeof *v;

	for (size_t i = n; i > 0 && n - i < recent; i--) {
		if (v[i - 1].last + 1 == r->first &&
		    identity_equal(&v[i - 1].run, &r->run)) {
			v[i - 1].last = r->last;
			return true;
		}
	}
	return false;
}
