/* Decides what a command that waits for members does next (R31). Pure. */
#ifndef QUERY_WAIT_STEP_H
#define QUERY_WAIT_STEP_H

#include "engine/query/sheet.h"

enum wait_action {
	WAIT_ASK,   /* ask, and again while the answer is pending */
	WAIT_CHECK, /* the final check: ask all members about all keys, once */
	WAIT_SLEEP,
	WAIT_FINISH
};

struct wait_step {
	enum wait_action action;
	int64_t until_ms; /* for WAIT_ASK and WAIT_SLEEP */
	bool everyone;    /* it asks the settled members, too */
	bool relists;     /* it takes a new census first */
};

/* Zero-initialize it. */
struct wait_state {
	int64_t begun_ms, end_ms;
	int64_t wait_ms; /* --wait */
	bool watched;    /* a terminal shows the progress */
	/* The last census: its end (0: none yet), and its duration. */
	int64_t listed_ms;
	int list_ms;
	int64_t sought_ms; /* the start of the last attempt at one */
	int64_t return_ms; /* a machine that has vanished may be back by then */
	unsigned rounds;
	/* The last round: */
	int64_t asked_ms, until_ms, answered_ms;
	bool failed;  /* it had no results */
	bool stale;   /* its list was not current */
	bool checked; /* it counts as a final check */
};

/* Starts the wait. spent_ms of it have passed before the write. */
void wait_begin(struct wait_state *w, int64_t now_ms, int64_t wait_ms,
		int64_t spent_ms);
/* Returns the next step. The sheet has the members' latest results. */
struct wait_step wait_next(const struct wait_state *w, int64_t now_ms,
			   const struct request *q, const struct sheet *s);
/* Records the round of that step. s is NULL if it has failed. */
void wait_record(struct wait_state *w, struct wait_step step, int64_t asked_ms,
		 int64_t now_ms, const struct sheet *s);
/* Restarts --wait if some member has gained that many of the messages in the
 * round that ends now, unless it crawls. Call it before wait_record. */
void wait_credit(struct wait_state *w, int64_t now_ms, const struct request *q,
		 uint64_t gained);

#endif
