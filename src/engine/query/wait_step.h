/* The schedule of a command that waits for members: pure functions that decide
 * when to ask, check, sleep or finish (R31). */
#ifndef QUERY_WAIT_STEP_H
#define QUERY_WAIT_STEP_H

#include "engine/query/results.h"

enum wait_action {
	/* Run a round that keeps asking each member while its answer is
	 * pending. */
	WAIT_ASK,
	/* Run the final check: ask all members about all keys, once. */
	WAIT_CHECK,
	WAIT_SLEEP,
	WAIT_FINISH
};

struct wait_step {
	enum wait_action action;
	int64_t until_ms; /* When a WAIT_ASK or WAIT_SLEEP step ends. */
	/* The round also asks the members whose result is already final. */
	bool everyone;
	/* The round first fetches a new member list from the seeds. */
	bool relists;
};

/* The timing of a wait. Zero the struct before its first use. */
struct wait_state {
	int64_t begun_ms, end_ms;
	int64_t wait_ms; /* The duration given by the --wait option. */
	/* A terminal shows the progress, so rounds about files are kept
	 * short. */
	bool watched;
	/* When the member list was last received (0 if never), and how long
	 * fetching it took. */
	int64_t listed_ms;
	int list_ms;
	/* When the last attempt to fetch the member list began. */
	int64_t sought_ms;
	/* A newly absent machine that is only changing its address should be
	 * listed again by this time. */
	int64_t return_ms;
	unsigned rounds;
	/* The last round's start, planned end and actual end. */
	int64_t asked_ms, until_ms, answered_ms;
	bool failed; /* The last round ended with an error, without results. */
	/* The last round used a member list too old to declare success. */
	bool stale;
	/* The last round counts as a final check of all members. */
	bool checked;
};

/* Starts a wait of `wait_ms`, of which `spent_ms` were already used before the
 * write. That deduction never shortens the wait below REQUEST_ROUND_MS. */
void wait_begin(struct wait_state *w, int64_t now_ms, int64_t wait_ms,
		int64_t spent_ms);
/* Returns the next step of the wait, given the members' latest results in
 * `s`. */
struct wait_step wait_next_step(const struct wait_state *w, int64_t now_ms,
				const struct request *q,
				const struct result_table *s);
/* Updates the state after the round for `step`. `s` has the results, or is NULL
 * if the round has failed. */
void wait_record_round(struct wait_state *w, struct wait_step step,
		       int64_t asked_ms, int64_t now_ms,
		       const struct result_table *s);
/* Restarts the --wait period if a member is receiving fast enough: `gained` is
 * how many messages or writes it has newly confirmed in the round that ends
 * now. Call this before wait_record_round. */
void wait_extend_on_progress(struct wait_state *w, int64_t now_ms,
			     const struct request *q, uint64_t gained);

#endif
