/* Decides whether a query may wait for a place at its program
 * (docs/queries.md). Pure. */
#ifndef CORE_QUERY_WAIT_H
#define CORE_QUERY_WAIT_H

#include <stdbool.h>
#include <stdint.h>

/* A program's recent answers. Time counts only while it has a query. */
struct answer_pace {
	int64_t since_ms; /* its last answer, or the end of its idle time */
	int64_t last_ms;  /* the interval before that answer */
	int64_t sum_ms;   /* of `count` intervals */
	int64_t least_ms; /* its quickest answer since it was idle; 0: none */
	unsigned count;
};

void answer_pace_resume(struct answer_pace *p,
			int64_t now_ms); /* after idling */
void answer_pace_note(struct answer_pace *p, int64_t now_ms, int64_t took_ms);
/* Returns whether the program is answering, and fast enough to give `answers`
 * more well before the deadline. */
bool query_may_wait(const struct answer_pace *p, unsigned answers,
		    int64_t now_ms, int64_t deadline_ms);

#endif
