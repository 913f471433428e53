/* Sends a request to all members that it selects, and collects the results. */
#ifndef QUERY_ROUND_H
#define QUERY_ROUND_H

#include "query/request.h"
#include "roster/snapshot.h"

/* Up to this much time for the member list is added to the deadline, so that a
 * silent seed does not use up the time of the members. */
#define ROUND_LIST_MS 15000

struct round_options {
	struct snapshot_options snapshot;
	struct bytes machines;       /* their records */
	const struct signer *signer; /* or NULL */
	/* May take the lines so far. Runs in the calling thread; or NULL. */
	void (*progress)(struct buf *lines, size_t done, size_t total);
};

/* ERR_NOT_FOUND: no seed answers; ERR_REFUSED: see request_is_met. The summary
 * is one line without its newline. For a sheet it has only the notes, and the
 * results do not make it an error. ERR_RANGE: a selected name is unknown. */
enum err round_run(const struct request *q, const struct round_options *o,
		   struct buf *lines, struct buf *summary);

#endif
