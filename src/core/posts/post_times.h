/* The times of piped lines. `post` notes when bytes reach its stdin, on the
 * monotonic clock, because the date may be corrected while they wait. It sends
 * those times with the lines, as the parameter `times` (docs/protocol.md,
 * "Calls"). The daemon turns them into dates when it stores the call. Pure. */
#ifndef CORE_POST_TIMES_H
#define CORE_POST_TIMES_H

#include "base/buf.h"

/* --- in `post` --- */

/* Bytes that have arrived together. */
struct post_arrival {
	size_t bytes;
	int64_t ms;
};

/* The arrivals of the unread input. Zero-initialize it, and buf_free `list`. */
struct post_arrivals {
	struct buf list; /* of the finished ones, oldest first */
	size_t first;    /* the entries before this one have been read */
	struct post_arrival latest; /* it may still grow */
	int64_t grown_ms;           /* when `latest` last grew */
	size_t unread;              /* the sum of all bytes */
	bool is_cut;                /* the oldest has been read in part */
};

/* Notes how many unread bytes the input has now. */
void post_arrivals_note(struct post_arrivals *a, size_t unread, int64_t now_ms);
/* Removes up to that many bytes from the oldest arrival, and returns them. */
struct post_arrival post_arrivals_take(struct post_arrivals *a, size_t bytes);
/* Returns the unread bytes of an arrival that has been read in part, or 0. */
size_t post_arrivals_rest(const struct post_arrivals *a);
/* Returns when to make a call that is due then. It waits briefly for an arrival
 * that is still growing, whose rest would get a later time in the next call. */
int64_t post_arrivals_call_ms(const struct post_arrivals *a, int64_t due_ms);

/* The times of one call's lines. Zero-initialize it, and buf_free `text`. */
struct post_times {
	struct buf text; /* of the groups before the last */
	size_t count;    /* the lines of the last group */
	int64_t ms;      /* their time */
};

void post_times_add(struct post_times *t, int64_t arrived_ms);
/* Appends the value of `times`. It needs at least one line. */
void post_times_write(const struct post_times *t, int64_t now_ms,
		      struct buf *out);

/* --- in the daemon --- */

/* Returns the number of lines in a value of `times`; 0 if it is malformed. */
size_t post_times_count(const char *times);

/* Dates the posts of one call. Set the first three fields; zero the rest. */
struct post_dating {
	int64_t now_ms, now_wall_ms; /* one moment, on both clocks */
	int64_t last_wall_ms;        /* the date of the queue's last post */
	const char *groups; /* the part of `times` that is still unused */
	uint64_t left;      /* further lines that share last_wall_ms */
};

/* `times` is NULL if the call has none. */
void post_dating_begin(struct post_dating *d, const char *times);
/* Returns the date of the next post: when it arrived, or now if that is
 * unknown. Each group of lines is later than the post before it, but never
 * later than now: importers ask for the rows after the last time that they have
 * seen. */
int64_t post_dating_next(struct post_dating *d);

#endif
