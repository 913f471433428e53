#include "gateway/acks.h"

/* Raises *seq to the smaller of the two. */
static void advance(uint64_t *seq, uint64_t a, uint64_t b)
{
	if (a > *seq && b > *seq)
		*seq = a < b ? a : b;
}

static bool renew_question(struct acks *a, uint64_t taken, int64_t now_ms)
{
	if (taken >= a->given) {
		a->taken_bytes = a->asked_bytes = a->given_bytes;
		return false;
	}
	if (taken < a->asked)
		return false;
	a->taken_bytes = a->asked_bytes;
	a->asked = a->given;
	a->asked_bytes = a->given_bytes;
	a->asked_ms = now_ms;
	return true;
}

/* Readers wait for a message that is neither committed nor with a neighbor: if
 * this process were killed, its publisher would repeat it under another id. */
bool acks_update(struct acks *a, const struct acks_input *in)
{
	const struct journal_state *j = in->journal;
	uint64_t taken = in->node->taken;
	bool asks = renew_question(a, taken, in->now_ms);
	bool open = taken < a->given;
	bool overdue = open && in->now_ms - a->asked_ms >= in->patience_ms;

	if (j->id == 0) {
		/* A single machine counts its own messages as taken. */
		if (!j->failing || in->node->kept)
			advance(&a->safe, taken, taken);
	} else {
		if (overdue || (open && !in->node->kept))
			a->queued = a->given;
		advance(&a->safe, taken,
			in->sync_always ? j->synced : j->committed);
		advance(&a->safe, a->queued, j->synced);
		advance(&a->shown, a->given, j->committed);
	}
	advance(&a->shown, taken, taken);
	if (overdue || a->shown >= a->given)
		a->shown = in->node->published;
	return asks;
}
