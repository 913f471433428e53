/* The store of a node as a stream: its messages in the order in which they
 * arrived, and the messages that a consumer cannot get. Each subscription is
 * one cursor in it. Pure, one caller at a time, like the node. */
#ifndef CORE_STREAM_H
#define CORE_STREAM_H

#include "core/sub_event.h"

#define STREAM_SLICES 64 /* read at a time */
#define STREAM_NO_READER UINT64_MAX

struct node;

/* Zero-initialize it, set the first group of fields, and give the node an
 * EV_SUBSCRIBE. A place is the number of messages that had arrived at some
 * moment. */
struct cursor {
	/* Receives the events, with borrowed batches. */
	void (*put)(void *ctx, const struct sub_event *e);
	void *ctx;
	int64_t since_ms; /* the start of the consumer */
	/* A resumed consumer started this long before since_ms. Messages from
	 * that period are still owed if they never arrived here. */
	int64_t earlier_ms;
	bool fresh;       /* it starts now: all known messages are history */
	bool skips;       /* the history is not wanted */
	bool old_client;  /* it expects SUB_CURRENT to cover all evicted runs */
	uint64_t unshown; /* own messages from this seq on wait; 0: none do */
	bool alone;       /* SUB_CURRENT need not wait for neighbors */
	bool committed;   /* messages wait until the journal has them */
	/* The first read takes messages up to and including since_ms for
	 * history. If none is newer it sets `fresh`, which saves a search. */
	bool fresh_if_idle;

	bool begun, current;
	bool fetching; /* history is known that has not been read */
	bool awaits;   /* some of it is on its way to the node */
	bool offered;  /* a neighbor has more; without `awaits`: withheld */
	bool cut_off;  /* all links were lost then, and no inventory followed */
	bool fetched;  /* all history has reached the node, up to history_end */
	uint64_t history_end;
	uint64_t place;      /* read up to here */
	int64_t position;    /* the same, as in core/persist.h */
	uint64_t began;      /* the end of the stream at the first read */
	uint64_t offset;     /* the later of place and began, in bytes */
	uint64_t revision;   /* of the store, at the last look for gaps */
	uint64_t followed;   /* the same at the last node_follow */
	struct identity run; /* the last message read, */
	uint64_t seq;
	int64_t came_ms;   /* and when it had arrived */
	int64_t behind_ms; /* the same when the store overtook it */
};

struct outlook {
	struct identity self;
	uint64_t end, end_bytes; /* of the stream */
	uint64_t unsaved;        /* a journal has committed all before it */
	uint64_t revision; /* a cursor with a lower one has gaps to read */
	uint64_t published, taken; /* own seqs; taken: a neighbor has them */
	uint64_t asked; /* acknowledgement was requested up to this seq */
	bool linked;    /* to a neighbor */
	bool kept;      /* to one that keeps messages */
	bool single;    /* see EV_SINGLE */
	bool outage;    /* taken messages stay queued (R23) */
	bool dialing;   /* a dial is pending */
	/* With a journal these include earlier runs; without, the size is 0. */
	uint64_t unacked, unacked_bytes;
	bool near_daemon; /* a neighbor is one, or forwards to one */
	bool told;        /* one neighbor has announced its whole store, */
	bool informed;    /* all have, */
	bool current;     /* and all of that has arrived */
};

enum fate {
	FATE_HELD,
	FATE_WANTED, /* it will be fetched or given up */
	FATE_GONE,   /* seen or given up, and older than all that is held */
	FATE_LOST,   /* given up, after a message that is held */
	FATE_UNKNOWN
};

/* Returns the start of a local consumer whose age was age_ms at measured_ms.
 * Counting back from now_ms would move the start by the time that the request
 * has waited, and turn owed messages into history. That is only the fallback,
 * for a measured_ms that is 0 or comes from another time namespace. */
int64_t stream_start_ms(int64_t now_ms, int64_t age_ms, int64_t measured_ms);

struct outlook node_outlook(const struct node *n);
/* Begins a cursor, and sets its start: after that position, or afresh if it is
 * NULL or was never reached. Returns whether nothing after it has been lost. */
bool node_seek(struct node *n, int64_t now_ms, struct cursor *c,
	       const int64_t *position);
/* Passes on new gaps, then up to STREAM_SLICES slices of about 64 KiB in all.
 * Returns whether more messages can be read. */
bool node_read(struct node *n, int64_t now_ms, struct cursor *c);
/* For a cursor that was at the end before the last step: passes on the messages
 * and losses among its effects. These reach the consumer even if the store is
 * too small for them. */
void node_follow(struct node *n, int64_t now_ms, struct cursor *c,
		 const struct effects *step);
bool node_is_at_end(const struct node *n, const struct cursor *c);
/* Updates the age in the event of one message from the node's current data. */
void node_update_age(struct node *n, int64_t now_ms, struct sub_event *e);
/* Appends a struct range for all that the store holds. */
void node_held(const struct node *n, struct buf *ranges);
/* Sets the place of the slowest reader. Later messages are kept until the store
 * is full. */
void node_keep_from(struct node *n, uint64_t place);
/* Returns the fate of the first message of *r, and cuts *r to the messages that
 * share it. */
enum fate node_fate(struct node *n, struct range *r);

#endif
