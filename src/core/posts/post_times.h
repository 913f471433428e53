/* Timestamps for lines that are piped into `peer post`. The command records
 * when bytes reach its stdin, on the monotonic clock, because the wall clock
 * may be corrected while they wait. It sends these times in the parameter
 * `times` (docs/protocol.md, "Calls"), and the daemon converts them to wall
 * time when it stores the posts. No I/O. */
#ifndef CORE_POST_TIMES_H
#define CORE_POST_TIMES_H

#include "base/buf.h"

/* --- used by the command `peer post` --- */

/* A burst of bytes on stdin, and the monotonic time at which it began. */
struct post_arrival {
	size_t bytes;
	int64_t ms;
};

/* When each unread byte of stdin arrived. Zero-initialize the struct, and free
 * `list` with buf_free. */
struct post_arrivals {
	struct buf list; /* an array of finished arrivals, oldest first */
	size_t first;    /* the index of the first unread entry in `list` */
	struct post_arrival latest; /* the newest burst, which may still grow */
	int64_t grown_ms;           /* when `latest` last grew */
	size_t unread;              /* the total bytes of all arrivals */
	bool is_cut; /* the oldest arrival has been read only in part */
};

/* Records that stdin now has `unread` bytes; any new ones arrived at now_ms. */
void post_arrivals_record(struct post_arrivals *a, size_t unread,
			  int64_t now_ms);
/* Consumes up to `bytes` of the oldest arrival. Returns their count and
 * time. */
struct post_arrival post_arrivals_consume(struct post_arrivals *a,
					  size_t bytes);
/* Returns the unread bytes of an arrival that has been read in part, or 0. */
size_t post_arrivals_partial_bytes(const struct post_arrivals *a);
/* Returns when to send the lines to the daemon: at due_ms, or slightly later if
 * a burst is still arriving, so that all its lines get the same timestamp. */
int64_t post_arrivals_flush_time_ms(const struct post_arrivals *a,
				    int64_t due_ms);

/* The arrival times of the lines in one call to the daemon, in groups of equal
 * time. Zero-initialize the struct, and free `text` with buf_free. */
struct post_times {
	struct buf text; /* all groups but the last, encoded as ",COUNT:MS" */
	size_t count;    /* the number of lines in the last group */
	int64_t ms;      /* the arrival time of the last group of lines */
};

void post_times_add(struct post_times *t, int64_t arrived_ms);
/* Appends the value of the parameter `times`. `t` must have at least one
 * line. */
void post_times_write(const struct post_times *t, int64_t now_ms,
		      struct buf *out);

/* --- used by the daemon --- */

/* Returns the number of lines in a value of `times`; 0 if it is malformed. */
size_t post_times_count(const char *times);

/* Assigns wall-clock times to the posts of one call. The caller sets the first
 * three fields and zeroes the rest. */
struct post_timestamps {
	int64_t now_ms, now_wall_ms; /* the current monotonic and wall time */
	int64_t last_wall_ms; /* the timestamp of the queue's last post */
	const char *groups;   /* the part of `times` that is still unused */
	uint64_t left; /* how many more lines get the time last_wall_ms */
};

/* Starts reading the call's parameter `times`, which is NULL if it is
 * absent. */
void post_timestamps_begin(struct post_timestamps *d, const char *times);
/* Returns the wall time at which the next post arrived, or now if that is
 * unknown. Each group of lines is dated after the previous post, but never in
 * the future, because importers fetch the rows after the last time they saw. */
int64_t post_timestamps_next(struct post_timestamps *d);

#endif
