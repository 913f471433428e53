/* The releases that are offered to a machine, and which of them goes next. */
#ifndef DEPLOY_OFFER_H
#define DEPLOY_OFFER_H

#include "deploy/pure/decide.h"

#define FETCH_PAUSE_MAX_MS 60000

struct offer {
	struct release release;
	bool stable;
	enum outcome outcome; /* of the last try; at first OUTCOME_ACCEPTED */
	struct backoff retry;
	uint64_t fetched; /* bytes of its content */
	struct offer *next;
};

/* Returns the offer that is due first, or NULL. The list has the releases of a
 * target together, newest first. Only the newest that is not refused counts. */
struct offer *offer_choose(struct offer *list, int64_t now_ms);
/* Notes the outcome of a try. After new signers, it reconsiders the list. */
void offer_note(struct offer *o, enum outcome outcome, struct offer *list,
		int64_t now_ms);
/* Makes the refused and the undelivered releases due. */
void offer_reconsider(struct offer *list);

#endif
