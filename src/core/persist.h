/* The store of a node as a journal sees it: the changes to write, and what is
 * read back at the next start (EV_RESTORE).
 *
 * Each message has a position, which ascends in order of arrival and survives a
 * restart. The row of a batch is the position of its last message. The record
 * of a run names only messages that have left the store. A row that was never
 * written is therefore fetched again, and any prefix of the changes is a
 * consistent state. Pure; times are the node's. */
#ifndef CORE_PERSIST_H
#define CORE_PERSIST_H

#include "base/buf.h"
#include "core/tables/downtime.h"
#include "core/tables/ranges.h"
#include "wire/batch.h"

#define SAVE_BYTES (UINT64_C(4) << 20) /* are taken at a time, at least */

struct node;

struct saved_batch {
	int64_t row; /* restored rows are numbered up to 0, new ones from 1 */
	struct slice v;
	int64_t came_ms;
	struct addr from;
	uint8_t hops;
	bool own; /* published by a run of this daemon */
	bool single; /* as a single machine, so no neighbor has to get it */
};

struct saved_run {
	struct identity id;
	bool own, dated;
	uint64_t acked; /* of an own run: a neighbor has all up to this seq */
	uint64_t undated;
	int64_t active_ms;
	struct ranges evicted, absent; /* absent: given up or skipped */
	size_t stamp_count;
	struct stamp stamps[STAMPS_MAX];
};

struct saved_value {
	struct bytes encoded; /* a valid record */
	uint64_t handled;     /* as in struct value */
};

/* The downtimes first, then all runs, then their batches by row, then an event
 * with none of these. The downtimes may be updated later. */
struct ev_restore {
	const struct downtimes *downtimes;
	const struct saved_run *run;
	const struct saved_batch *batch;
	bool continues;     /* the row of the previous batch */
	bool refused;       /* by the current rules for signatures */
	int64_t unnamed_ms,
		lost; /* in the last event: see struct store_changes */
	/* A file of values gives only these, and the second one last, together
	 * with `refused` of the table. */
	const struct saved_value *value;
	bool complete;
};

/* Zero-initialize it. */
struct store_changes {
	struct buf dropped_runs; /* struct identity */
	struct buf dropped_rows; /* int64_t */
	struct buf runs;         /* struct saved_run */
	struct buf batches;      /* struct saved_batch, each with a reference */
	uint64_t own_seq;   /* with these, own messages up to here are saved */
	int64_t unnamed_ms; /* the newest message of all forgotten runs */
	int64_t lost; /* the highest position that is gone; or INT64_MIN */
};

enum urgency {
	SAVE_NOTHING,
	SAVE_LAZILY, /* only records have changed */
	SAVE_SOON,
	SAVE_NOW /* much has gathered, or its publisher has no journal */
};

enum urgency node_urgency(const struct node *n);
/* Takes the next few MiB of changes, which count as saved from now on. */
void node_take_changes(struct node *n, struct store_changes *out);
void node_note_committed(struct node *n); /* those changes are */
void store_changes_free(struct store_changes *c);
void saved_run_free(struct saved_run *r);
/* Makes everything be written again: the journal is new, or has lost writes. */
void node_mark_unsaved(struct node *n);

/* A row for own messages, which are committed before EV_PUBLISH. */
void node_reserve_row(struct node *n, struct saved_batch *b);
/* Right before that event, so that the messages get the row's positions. */
void node_claim_row(struct node *n, const struct saved_batch *b);
/* After that event, or in its place: gives the row to the messages that were
 * published, or drops it if there are none. */
void node_assign_row(struct node *n, const struct saved_batch *b,
		     bool committed);
/* The highest seq of a run that a neighbor has announced or sent. */
uint64_t node_announced(struct node *n, const struct identity *run);

#endif
