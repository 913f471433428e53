#include "core/tables/timeline.h"

#include "base/array.h"

#include <stdlib.h>
#include <string.h>

void timeline_free(struct timeline *t)
{
	free(t->v);
	*t = (struct timeline){ 0 };
}

struct stamp timeline_newest_stamp(const struct timeline *t)
{
	return t->n > 0 ? t->v[t->n - 1] : (struct stamp){ 0, INT64_MIN };
}

uint64_t timeline_last_seq_before(const struct timeline *t, int64_t ms)
{
	size_t i = t->n;

	while (i > 0 && t->v[i - 1].ms >= ms)
		i--;
	return i > 0 ? t->v[i - 1].seq : 0;
}

struct stamp timeline_at(const struct timeline *t, uint64_t seq)
{
	for (size_t i = 0; i < t->n; i++)
		if (t->v[i].seq >= seq)
			return t->v[i];
	return (struct stamp){ seq, INT64_MAX };
}

/* Drops the stamp whose loss costs the least precision: the one whose two
 * adjacent stamps are closest in time, relative to their age. */
static void drop_least_useful_stamp(struct timeline *t)
{
	int64_t newest_ms = timeline_newest_stamp(t).ms;
	size_t victim = 0;
	double least = 0;

	for (size_t i = 1; i + 1 < t->n; i++) {
		double cost = (double)(t->v[i + 1].ms - t->v[i - 1].ms) /
			      (double)(newest_ms - t->v[i + 1].ms + 1);

		if (victim == 0 || cost < least) {
			victim = i;
			least = cost;
		}
	}
	t->n--;
	memmove(t->v + victim, t->v + victim + 1,
		(t->n - victim) * sizeof *t->v);
}

/* Makes room for one more stamp. The capacity grows to 1, 4 and STAMPS_MAX + 1;
 * without memory, a stamp is dropped instead. */
static bool make_room_for_stamp(struct timeline *t, uint64_t seq)
{
	uint8_t cap = t->cap < 4 ? (uint8_t)(3 * t->cap + 1) : STAMPS_MAX + 1;

	if (t->n < t->cap || ARRAY_RESIZE(t->v, t->cap, cap))
		return true;
	if (t->n > 1 || (t->n == 1 && seq >= t->v[0].seq))
		drop_least_useful_stamp(t);
	return t->n < t->cap;
}

void timeline_add(struct timeline *t, struct stamp m)
{
	size_t first, end;

	if (timeline_last_seq_before(t, m.ms + 1) >= m.seq ||
	    !make_room_for_stamp(t, m.seq))
		return;
	/* The new stamp replaces those that it makes redundant: stamps with no
	 * earlier time and no higher seq. */
	for (first = t->n; first > 0 && t->v[first - 1].ms >= m.ms;)
		first--;
	for (end = first; end < t->n && t->v[end].seq <= m.seq;)
		end++;
	memmove(t->v + first + 1, t->v + end, (t->n - end) * sizeof *t->v);
	t->v[first] = m;
	t->n = (uint8_t)(t->n - (end - first) + 1);
	if (t->n > STAMPS_MAX)
		drop_least_useful_stamp(t);
}
