/* The ledger records which messages a consumer has received. It stands between
 * the consumer and its source, which may repeat and reorder events.
 *
 * ledger_put passes on each message once, and reduces gaps to the messages that
 * the consumer lacks and should have received. If held_max is set, it also
 * restores the order within each publisher's run, and among the runs at one
 * address. Messages then wait behind a hole until it is filled or reported as a
 * gap. When more than held_max bytes wait, the ledger reports holes as gaps
 * itself.
 *
 * Pure; one caller at a time. Zero-initialize it and set the fields up to
 * `since`. */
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
	/* The most runs to track. Beyond that, the least recently used one is
	 * forgotten. */
	uint64_t runs_max;
	uint64_t secret; /* the random key of the hash tables */
	/* How many bytes of messages may be held back to restore their order; 0
	 * delivers them as they arrive. */
	uint64_t held_max;
	/* Decides on gaps with CLAIM_UNKNOWN: a run that started after this
	 * time must be delivered from its first message. 0 disables the
	 * rule. */
	uint64_t since;

	bool behind; /* SUB_BEHIND has arrived, and no SUB_CURRENT since */
	uint64_t held;
	/* A logical clock that ticks when a run is added, or refreshed in the
	 * checkpoint. */
	uint64_t runs_seen;
	struct track *table, *by_use, *with_holes;
	/* Links the runs at each address; used only if held_max is not 0. */
	struct lineage lineage;
	/* For each run dropped from `table`, the seq up to which nothing was
	 * missing. */
	struct retired *forgotten;
};

void ledger_free(struct ledger *l);
/* Processes an event from the source. Like the next two functions, it returns
 * false when out of memory. */
bool ledger_put(struct ledger *l, const struct sub_event *e);
/* Marks a range from the consumer's checkpoint as delivered. Missing messages
 * after it will be reported. */
bool ledger_restore_range(struct ledger *l, const struct range *r);
/* Gives up on missing messages, and reports them as gaps, until at most `bytes`
 * of later messages are held back. */
bool ledger_limit(struct ledger *l, uint64_t bytes);
/* Writes up to `max` ranges to `out` that have been missing long enough to ask
 * the source about them. Returns their number. */
size_t ledger_list_missing_ranges(struct ledger *l, int64_t now_ms,
				  struct range *out, size_t max);

#endif
