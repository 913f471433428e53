/* Holds announced ranges that did not fit into the table of messages to fetch
 * (wants.h), because of its limit or a lack of memory. Each link has a queue,
 * which is retried until there is room. */
#include "base/array.h"
#include "core/gossip/repair/repair.h"

#include <stdlib.h>
#include <string.h>

/* The most queued ranges for one link. Its array may have twice as many
 * entries, which take 7 MiB. */
#define BACKLOG_MAX 65536
#define FIRST_CAPACITY 16
#define RETRY_MS 100 /* the pause between two retries of a link's queue */
/* A new range may be merged into one of this many last entries, because the
 * ranges of several runs interleave. */
#define MERGE_LOOKBACK 4

/* Merges the range into a recent entry that it adjoins. Returns whether it
 * did. */
static bool merge_into_recent_range(struct want_backlog *l,
				    const struct range *v, bool graft)
{
	for (size_t i = l->n; i > 0 && l->n - i < MERGE_LOOKBACK; i--) {
		struct want_backlog_range *u = &l->v[l->first + i - 1];

		if (u->graft == graft && have_join(&u->range, v))
			return true;
	}
	return false;
}

static bool make_room(struct want_backlog *l)
{
	size_t cap = l->cap ? l->cap * 2 : FIRST_CAPACITY;

	if (l->first + l->n < l->cap)
		return true;
	if (l->first > l->cap / 2) {
		memmove(l->v, l->v + l->first, l->n * sizeof *l->v);
		l->first = 0;
		return true;
	}
	return cap <= 2 * BACKLOG_MAX && ARRAY_RESIZE(l->v, l->cap, cap);
}

void want_backlog_add(struct step *s, uint8_t slot, const struct range *v,
		      bool graft)
{
	struct want_backlog *l;

	if (slot >= LINK_SLOTS)
		return; /* the link is gone; others will announce the range */
	l = &s->g->links[slot].backlog;
	if (merge_into_recent_range(l, v, graft))
		return;
	if (l->n < BACKLOG_MAX && make_room(l)) {
		l->v[l->first + l->n++] =
			(struct want_backlog_range){ *v, graft };
		s->g->backlogged |= link_bit(slot);
	} else {
		s->g->links[slot].missed = true;
	}
}

/* Retries the link's backlog, as if the link had just announced it. Ranges that
 * are refused again stay at the front. */
static void retry_link_backlog(struct step *s, uint8_t slot)
{
	const struct wants *w = &s->g->wants;
	struct want_backlog *l = &s->g->links[slot].backlog;
	struct want_backlog_range *v;
	unsigned looks = LOOKS;
	size_t i = 0, kept = 0;

	if (l->n == 0 || s->now - l->tried_ms < RETRY_MS)
		return;
	v = l->v + l->first;
	l->tried_ms = s->now;
	for (; i < l->n && looks > 0 && w->made[slot] < w->max; i++) {
		struct announcement a = { .link = slot,
					  .graft = v[i].graft,
					  .due_ms = s->now };

		if (!pull_announce(s, &v[i].range, &a, &looks))
			v[kept++] = v[i];
	}
	memmove(v + i - kept, v, kept * sizeof *v);
	l->first += i - kept;
	l->n -= i - kept;
}

void want_backlog_tick(struct step *s)
{
	link_set left = 0;

	for (uint8_t i = 0; s->g->backlogged != 0 && i < LINK_SLOTS; i++) {
		if (s->n->links[i].up)
			retry_link_backlog(s, i);
		if (s->g->links[i].backlog.n > 0)
			left |= link_bit(i);
	}
	s->g->backlogged = left;
}

int64_t want_backlog_deadline(const struct step *s)
{
	int64_t due = NEVER_MS;

	for (unsigned i = 0; i < LINK_SLOTS; i++) {
		const struct want_backlog *l = &s->g->links[i].backlog;

		if (l->n > 0 && l->tried_ms + RETRY_MS < due)
			due = l->tried_ms + RETRY_MS;
	}
	return due;
}

void want_backlog_forget_link(struct step *s, uint8_t slot)
{
	free(s->g->links[slot].backlog.v);
	s->g->links[slot].backlog = (struct want_backlog){ 0 };
}
