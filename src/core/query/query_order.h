/* Decides which waiting query a program takes next (docs/queries.md). Pure. */
#ifndef CORE_QUERY_ORDER_H
#define CORE_QUERY_ORDER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define WORK_SAMPLES 8

/* How long a program has worked on the latest queries of one name. Concurrent
 * updates may lose a sample. */
struct work_time {
	atomic_int samples_ms[WORK_SAMPLES]; /* the latest first; 0: none */
	atomic_int usual_ms, margin_ms;      /* 0 until there are several */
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
