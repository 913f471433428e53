/* Shared by lifecycle.c (the thread), reads.c, hook_state.c, view.c, writes.c,
 * disk.c and watch.c, each of which calls only those after it. */
#ifndef VALUES_VALUES_IMPL_H
#define VALUES_VALUES_IMPL_H

#include "engine/content/content.h"
#include "engine/journal/mirror.h"
#include "engine/member/hub/hub_values.h"
#include "engine/values/scrub.h"
#include "engine/values/values.h"

#define VALUES_STALL_MS 1000

/* The progress of values.db, in serials of changes. */
struct value_disk {
	struct mirror file;  /* without a db if the values stay in memory */
	uint64_t position;   /* how far the changes were committed */
	uint64_t saved;      /* `position` when it last reached the end */
	uint64_t rewrite_to; /* up to here `on_disk` is not to be trusted */
	uint64_t created_ms; /* of the file at the start, or 0 */
	enum saved_state state;              /* in the file */
	bool short_of_memory;                /* a restored record was dropped */
	int64_t save_ms, sync_ms, upkeep_ms; /* when each is due */
	uint64_t syncing; /* `saved` when the sync in progress began */
	bool periodic;    /* that sync was due */
	struct scrub scrub;
};

struct values {
	struct member *me;
	const struct value_table *table; /* under node.mu */
	bool refused; /* under node.mu: table->refused, as last reported */
	uint64_t file_serial; /* likewise */
	bool persistent;
	int wake_fd;
	pthread_t thread;
	struct value_disk disk;  /* of that thread */
	struct value_watch idle; /* likewise */
	struct hook_queue hook;  /* under node.mu */
	_Atomic int64_t alarm_ms; /* see values_set_alarm; or INT64_MAX */
	_Atomic uint64_t synced, wanted; /* serials; see values_sync */
	_Atomic int64_t busy_ms; /* since when the thread works, or INT64_MAX */
	_Atomic int64_t syncing_ms; /* likewise, for a sync */
	_Atomic uint64_t failures;
	atomic_bool failing, closing;

	struct mutex mu; /* values.mu, for the rest */
	struct value_watch *watches;
	struct value_write *queue;
	char trouble[160];
};

/* --- watch.c --- */

/* Wakes the watches that a change of the table or the outlook concerns. Runs
 * under node.mu. */
void values_notify(void *values);
/* Wakes the watches without a filter, which may be waiting for the disk. */
void values_notify_synced(struct values *v);
/* Wakes the thread. */
void values_wake(struct values *v);

/* --- disk.c, for the thread --- */

enum err disk_open(struct values *v, struct buf *why);
/* Commits records before they are in the table. Returns false if the disk
 * fails, or if they are too many for one commit. */
bool disk_commit(struct values *v, struct bytes records);
/* Saves, syncs and recovers as is due. Returns when to call it again. */
int64_t disk_work(struct values *v, bool closing);
/* Returns whether the disk fails or stalls, and why. Any thread. */
bool disk_trouble(struct values *v, char out[sizeof v->trouble]);
/* Waits briefly until the change with that serial is on disk, and returns
 * whether it is. Any thread. */
bool disk_await(struct values *v, uint64_t serial, struct waker *w);

/* --- view.c --- */

/* Implements member.view_values. */
void values_view(struct values *v, const struct msg_look *m,
		 struct msg_view *view, struct buf *store, struct waker *w);

/* --- writes.c --- */

/* Queues a valid write, or sets the call's result. */
void write_begin(struct value_call *c, const struct msg_value_request *q);
bool write_poll(struct value_call *c, bool expired, struct buf *stamps);
/* Carries out a queued write, on the thread. Returns whether it has to wait. */
bool writes_work(struct values *v);

#endif
