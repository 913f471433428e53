/* Decides which waiting query a program takes next (docs/queries.md). Pure. */
#ifndef CORE_QUERY_ORDER_H
#define CORE_QUERY_ORDER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* How long a program works on the queries of one name, smoothed. Concurrent
 * updates may lose a sample. */
struct work_time {
	atomic_int mean_ms, deviation_ms;
};

struct query_turn {
	struct query_turn *next; /* in order of arrival */
	struct work_time *work;
	int64_t arrived_ms;
	int64_t within_ms; /* from then until its asker leaves; 0: unknown */
	bool no_cancel;    /* it is useful even after that */
	bool overtaken;    /* while it was the next one */
};

void work_time_note(struct work_time *w, int64_t took_ms);
/* Returns one query of the list; NULL if that is empty. */
struct query_turn *query_order_next(struct query_turn *list, int64_t now_ms);

#endif
