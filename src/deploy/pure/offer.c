#include "deploy/pure/offer.h"

/* Returns whether the offer goes before all others. The signers may revoke a
 * key, so the rest waits for their download, until that has stalled. */
static bool is_urgent(const struct offer *o, int64_t now_ms)
{
	return strcmp(o->release.name, SIGNERS) == 0 &&
	       (o->retry.due_ms <= now_ms ||
		(o->outcome == OUTCOME_ACCEPTED &&
		 o->retry.pause_ms < FETCH_PAUSE_MAX_MS));
}

struct offer *offer_choose(struct offer *list, int64_t now_ms)
{
	const char *decided = "";
	struct offer *best = NULL;

	for (struct offer *o = list; o != NULL; o = o->next) {
		if (strcmp(o->release.name, decided) == 0)
			continue;
		if (o->outcome != OUTCOME_REFUSED)
			decided = o->release.name;
		if (!decide_retry(o->outcome, o->stable))
			continue;
		if (is_urgent(o, now_ms))
			return o;
		if (best == NULL || o->retry.due_ms < best->retry.due_ms)
			best = o;
	}
	return best;
}

void offer_note(struct offer *o, enum outcome outcome, struct offer *list,
		int64_t now_ms)
{
	o->outcome = outcome;
	backoff_extend(&o->retry, now_ms,
		       outcome == OUTCOME_ACCEPTED ? FETCH_PAUSE_MAX_MS
						   : PAUSE_MAX_MS);
	if (outcome == OUTCOME_INSTALLED &&
	    strcmp(o->release.name, SIGNERS) == 0)
		offer_reconsider(list);
}

void offer_reconsider(struct offer *list)
{
	for (struct offer *o = list; o != NULL; o = o->next)
		if (o->outcome != OUTCOME_FAILED)
			o->retry = (struct backoff){ 0 };
}
