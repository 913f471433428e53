/* Puts a request to all members that it selects, and collects the results. */
#ifndef PEER_ASK_ROUND_H
#define PEER_ASK_ROUND_H

#include "peer/ask/request.h"
#include "roster/snapshot.h"

/* Up to this much time for the member list is added to the deadline, so that a
 * silent seed does not use up the time of the members. */
#define ROUND_LIST_MS 5000

struct round_options {
	struct snapshot_options snapshot;
	const struct signer *signer; /* or NULL */
	/* May take the lines so far. Runs in the calling thread; or NULL. */
	void (*progress)(struct buf *lines, size_t done, size_t total);
};

/* Returns an exit status. The summary is one line without its newline. */
int round_run(const struct request *q, const struct round_options *o,
	      struct buf *lines, struct buf *summary);

#endif
