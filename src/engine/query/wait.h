/* Waits until the members have received a message, a value or a file, or have
 * applied it, by running the rounds that wait_next_step schedules. The
 * functions block. They return the errors of round_run, and ERR_REFUSED if some
 * member has not succeeded. */
#ifndef QUERY_WAIT_H
#define QUERY_WAIT_H

#include "engine/query/round.h"
#include "engine/query/wait_step.h"

struct wait {
	struct wait_state state;
	/* The latest result of each member. */
	struct result_table result_table;
	/* Runs one round, and stores its results in the empty table *out. On
	 * failure, out->notes has the reason. */
	enum err (*round)(void *ctx, struct request *q,
			  struct result_table *out);
	void *ctx;
};

/* Runs rounds until the wait is over, and then frees the table of results. Call
 * wait_begin first. Of the options, only the dial timeout, `cancelled` and
 * `progress` are used. */
enum err wait_run(struct wait *w, struct request *q,
		  const struct round_options *o, struct buf *lines,
		  struct buf *summary);
/* Carries out a request in this process. For receipts, it repeats rounds until
 * all have arrived or the time is up. Any other request takes one round. */
enum err wait_serve_request(const struct request *q,
			    const struct round_options *o, struct buf *lines,
			    struct buf *summary);

#endif
