/* The events of a subscription: from its source, and to its consumer. */
#ifndef CORE_SUB_EVENT_H
#define CORE_SUB_EVENT_H

#include "core/effect.h"

enum sub_kind {
	SUB_MESSAGES,
	SUB_SKIPPED, /* history, other topics, its own, or expired */
	SUB_GAP,     /* these cannot be delivered */
	/* Only to the consumer: */
	SUB_MISSED, /* a loss without numbers; `period` is in ms since 1970 */
	/* Only from the source: */
	SUB_OWN,      /* the consumer published these */
	SUB_NOT_OWN,  /* that failed, and the numbers may be used again */
	SUB_EXPECTED, /* these come before later runs at the same address */
	SUB_BEHIND,   /* the store evicted unread messages */
	/* The source has passed on all that it has. Runs that it cannot name
	 * were active until period.to_ms; INT64_MIN if there are none. */
	SUB_CURRENT
};

struct sub_event {
	enum sub_kind kind;
	enum claim claim; /* GAP, from the source */
	bool evicted;     /* GAP: they reached the store, but were not read */
	bool repeated;    /* SKIPPED: they were passed on long ago */
	struct batch *batch; /* MESSAGES; otherwise NULL */
	int64_t offset; /* MESSAGES from node_read: their positions minus seqs
			 */
	/* MESSAGES that may expire: when they provably existed, on the node's
	 * clock; INT64_MAX if that is unknown. */
	int64_t existed_ms;
	union {
		struct range range;
		struct period period; /* MISSED, CURRENT */
	};
};

static inline struct sub_event sub_event_of(const struct slice *v)
{
	return (struct sub_event){ .kind = SUB_MESSAGES,
				   .batch = v->batch,
				   .existed_ms = INT64_MAX,
				   .range = { v->batch->run, v->first,
					      v->last } };
}

static inline struct slice sub_event_slice(const struct sub_event *e)
{
	return (struct slice){ e->batch, e->range.first, e->range.last };
}

static inline uint64_t sub_event_count(const struct sub_event *e)
{
	return e->range.last - e->range.first + 1;
}

/* Returns the event's size, counting `overhead` extra bytes for each
 * message. */
static inline size_t sub_event_bytes(const struct sub_event *e, size_t overhead)
{
	struct slice v = sub_event_slice(e);

	return e->batch == NULL ? overhead
				: slice_body_bytes(&v) +
					  (size_t)slice_count(&v) * overhead;
}

#endif
