/* The delivery record of a consumer. The ledger passes on each message once,
 * however often sources replay it, reduces gaps to the messages that the
 * consumer lacks and is owed, and restores the order on request: within each
 * run, and among the runs at one address. Pure. Zero-initialize it and set the
 * first group of fields. */
#ifndef CORE_LEDGER_H
#define CORE_LEDGER_H

#include "core/sub_event.h"
#include "core/tables/lineage.h"

struct retired;
struct track;

struct ledger {
	/* Receives SUB_MESSAGES, with a borrowed batch, SUB_SKIPPED and
	 * SUB_GAP. */
	void (*emit)(void *ctx, const struct sub_event *e);
	void *ctx;
	uint64_t runs_max; /* beyond it, the longest idle run is forgotten */
	uint64_t secret;   /* random, for the hash table */
	/* Bytes that may wait for earlier messages; 0: order does not matter.
	 */
	uint64_t held_max;
	/* For CLAIM_UNKNOWN: a run with a later incarnation is owed from its
	 * first message. 0: no run is. */
	uint64_t since;

	bool behind; /* between SUB_BEHIND and SUB_CURRENT */
	uint64_t held;
	uint64_t runs_seen; /* counts added and renewed runs */
	struct track *table, *by_use, *with_holes;
	struct lineage lineage;    /* only if order matters */
	struct retired *forgotten; /* last complete seq of evicted runs */
};

void ledger_free(struct ledger *l);
/* Takes an event of the source. These three return false when out of memory. */
bool ledger_put(struct ledger *l, const struct sub_event *e);
/* Enters a range of a checkpoint. Holes after it are owed. */
bool ledger_resume(struct ledger *l, const struct range *r);
/* Reports holes as gaps until at most so many bytes wait behind them. */
bool ledger_limit(struct ledger *l, uint64_t bytes);
/* Lists holes that are old enough to ask the source about. Returns how many. */
size_t ledger_holes(struct ledger *l, int64_t now_ms, struct range *out,
		    size_t max);

#endif
