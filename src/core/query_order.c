#include "core/query_order.h"

#include <sys/param.h>

#define SAMPLE_MS_MAX 3600000
#define REPLY_MS 20 /* for the reply to reach the daemon */
/* Of two queries with equal timeouts, one may lose this much more on its way.
 */
#define TRAVEL_MS 1000

/* Like TCP's estimate of a round trip (RFC 6298). */
void work_time_note(struct work_time *w, int64_t took_ms)
{
	int sample_ms = (int)MIN(took_ms, SAMPLE_MS_MAX);
	int mean_ms = w->mean_ms > 0 ? w->mean_ms : sample_ms;
	int error_ms = MAX(sample_ms - mean_ms, mean_ms - sample_ms);

	w->deviation_ms = (3 * w->deviation_ms + error_ms) / 4;
	w->mean_ms = (7 * mean_ms + sample_ms) / 8;
}

/* A new query always gets a chance, so that a wrong estimate is corrected. */
static bool can_succeed(const struct query_turn *t, int64_t now_ms)
{
	int64_t need_ms =
		t->work->mean_ms * 9 / 8 + 4 * t->work->deviation_ms + REPLY_MS;

	return t->no_cancel || t->within_ms == 0 ||
	       t->arrived_ms + t->within_ms - now_ms >=
		       MIN(need_ms, t->within_ms * 3 / 4);
}

static bool is_past_half(const struct query_turn *t, int64_t at_ms)
{
	return at_ms > t->arrived_ms + t->within_ms / 2;
}

/* There is a backlog if, in order of arrival, a query would need over half of
 * its time. Then a query may overtake those that had much more time. Once the
 * first of those is past half of its own, it lets only one pass. */
struct query_turn *query_order_next(struct query_turn *list, int64_t now_ms)
{
	struct query_turn *first = NULL, *urgent = NULL;
	int64_t done_ms = now_ms, least_ms = INT64_MAX;
	bool backlog = false;

	for (struct query_turn *t = list; t != NULL; t = t->next) {
		if (!can_succeed(t, now_ms))
			continue;
		if (first == NULL)
			first = t;
		if (2 * t->within_ms + TRAVEL_MS <= least_ms)
			urgent = t;
		least_ms = MIN(least_ms, t->within_ms);
		done_ms += t->work->mean_ms;
		backlog |= is_past_half(t, done_ms);
	}
	if (first == NULL)
		return list;
	if (!backlog || (first->overtaken && is_past_half(first, now_ms)))
		return first;
	first->overtaken = urgent != first;
	return urgent;
}
