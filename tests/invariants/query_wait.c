/* Invariants of a wait for members: its table of results and its schedule.
 * This state is pure, and belongs to the thread that waits. */
#include "invariant.h"

#include "engine/query/wait_step.h"

WRAP(results_parse_table);
WRAP(results_keep_missing_rows);
WRAP(results_merge_receipts);
WRAP(results_print_rows);
WRAP(wait_record_round);

/* Checks that each row's flags agree with its outcome, and that the tally
 * counts each row once. Returns the number of settled rows. */
static size_t check_rows(const struct result_table *s)
{
	struct request q = { .selection = { "", "" } };
	struct tally t = results_count_outcomes(s, &q);
	size_t settled = 0, with[OUTCOME_UNKNOWN + 1] = { 0 };

	for (size_t i = 0; i < s->count; i++) {
		const struct result_row *r = &s->rows[i];

		if (r->outcome == OUTCOME_UNREACHABLE && !r->settled)
			INVARIANT(r->lost);
		if (r->outcome == OUTCOME_SKIPPED)
			INVARIANT(r->pipeline);
		if (r->outcome == OUTCOME_ABSENT)
			INVARIANT(r->member.state == MEMBER_ABSENT);
		settled += r->settled;
		with[r->outcome]++;
	}
	INVARIANT(t.asked + t.skipped + t.no_hook == s->count);
	INVARIANT(t.ok == with[OUTCOME_OK]);
	INVARIANT(t.timeouts == with[OUTCOME_TIMEOUT]);
	INVARIANT(t.not_started == with[OUTCOME_NOT_STARTED]);
	return settled;
}

bool __wrap_results_parse_table(struct result_table *s, struct buf *text)
{
	bool good = __real_results_parse_table(s, text);

	INVARIANT(good || s->count == 0);
	(void)check_rows(s);
	return good;
}

/* A daemon's new row keeps what its earlier row knew, and the table notices
 * the progress of its file, and its disappearance. */
static void check_inherited(const struct result_table *s,
			    const struct result_row *r,
			    const struct result_row *before)
{
	if (r->pipeline || before->pipeline ||
	    snapshot_compare_addresses(r, before) != 0 ||
	    snapshot_compare_names(r, before) != 0)
		return;
	INVARIANT(r->ambiguous || !before->ambiguous);
	INVARIANT(!r->doubtful || before->doubtful);
	INVARIANT(r->fetched.mark != 0 || before->fetched.mark == 0);
	INVARIANT(s->progressed || r->fetched.mark == before->fetched.mark ||
		  before->fetched.mark == 0);
	if (r->outcome == OUTCOME_ABSENT && before->outcome != OUTCOME_ABSENT)
		INVARIANT(s->vanished);
}

bool __wrap_results_keep_missing_rows(struct result_table *s,
				      const struct request *q,
				      const struct result_row *earlier,
				      size_t n)
{
	size_t count = s->count;
	bool good = __real_results_keep_missing_rows(s, q, earlier, n);

	(void)check_rows(s);
	for (size_t i = 0; good && i < count; i++)
		for (size_t k = 0; k < n; k++)
			check_inherited(s, &s->rows[i], &earlier[k]);
	return good;
}

/* A receipt stays true, and only a pending member can extend the wait. */
void __wrap_results_merge_receipts(struct result_table *s,
				   struct result_table *round)
{
	size_t settled = check_rows(s);

	__real_results_merge_receipts(s, round);
	INVARIANT(check_rows(s) >= settled);
	INVARIANT(s->gained == 0 || !results_are_all_final(round));
	INVARIANT(s->list_ms == round->list_ms);
}

/* A printed row is marked, so that no later round prints it again. */
void __wrap_results_print_rows(struct result_table *s,
			       const struct result_table *whole,
			       const struct request *q, bool all,
			       struct buf *out)
{
	__real_results_print_rows(s, whole, q, all, out);
	for (size_t i = 0; i < s->count; i++)
		if ((all || s->rows[i].settled) &&
		    request_prints_outcome(q, s->rows[i].outcome))
			INVARIANT(s->rows[i].printed);
}

/* The state describes the round that has just ended. Only a round of all
 * members can be a final check, and a new census is never stale. */
void __wrap_wait_record_round(struct wait_state *w, struct wait_step step,
			      int64_t asked_ms, int64_t now_ms,
			      const struct result_table *s)
{
	unsigned rounds = w->rounds;

	__real_wait_record_round(w, step, asked_ms, now_ms, s);
	INVARIANT(w->rounds == rounds + 1 && w->failed == (s == NULL));
	INVARIANT(w->asked_ms == asked_ms && w->answered_ms == now_ms);
	INVARIANT(w->until_ms == step.until_ms);
	if (step.action == WAIT_CHECK)
		INVARIANT(w->checked);
	else
		INVARIANT(!w->checked || step.everyone);
	if (step.relists)
		INVARIANT(!w->stale && w->sought_ms == asked_ms);
	else if (asked_ms > w->listed_ms + w->list_ms + 1000)
		INVARIANT(w->stale);
	if (s != NULL && s->list_ms > 0)
		INVARIANT(w->list_ms == s->list_ms && w->listed_ms > asked_ms);
}
