/* Refuses an input of `put --json` that alone exceeds the daemon's max_values,
 * before anything is written. It also bounds the command's memory: while a
 * large input is read, the records that later lines have replaced are dropped,
 * and the others are checked. */
#ifndef PEER_CMD_IMPORT_LIMIT_H
#define PEER_CMD_IMPORT_LIMIT_H

#include "peer/cmd/values/value_task.h"

/* The caller sets the first two fields, and zeroes the others. */
struct import_limit {
	struct value_client *client;
	const struct options *options;
	/* The daemon's max_values, or 0 while it is unknown. */
	uint64_t max_values;
	/* The length of the name that the daemon adds to each record. */
	size_t writer_bytes;
	/* The number of records in the caller's buffer. */
	size_t count;
	/* The most that these records may cost before the next check. */
	uint64_t checked_cost;
};

/* Call it after adding each record. May drop replaced records. Returns an exit
 * status, and prints the reason of a failure. */
int import_limit_add(struct import_limit *l, struct buf *records);
/* Does the same at the end of the input. */
int import_limit_end(struct import_limit *l, struct buf *records);

#endif
