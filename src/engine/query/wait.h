/* Waits until the members have a message, a value or a file, or have applied
 * it: it runs the rounds that wait_next decides on. It blocks. The errors are
 * those of a round, and ERR_REFUSED if some member has not succeeded. */
#ifndef QUERY_WAIT_H
#define QUERY_WAIT_H

#include "engine/query/round.h"
#include "engine/query/wait_step.h"

struct wait {
	struct wait_state state;
	struct sheet sheet; /* the latest result of each member */
	/* Runs one round into an empty sheet, whose notes explain a failure. */
	enum err (*round)(void *ctx, struct request *q, struct sheet *out);
	void *ctx;
};

/* Runs a wait that has begun, and frees its sheet. Of the options it uses only
 * the dial timeout, `cancelled` and `progress`. */
enum err wait_run(struct wait *w, struct request *q,
		  const struct round_options *o, struct buf *lines,
		  struct buf *summary);
/* Serves any request in this process: it waits for receipts until the deadline
 * and any overtime, and otherwise runs one round. */
enum err wait_serve(const struct request *q, const struct round_options *o,
		    struct buf *lines, struct buf *summary);

#endif
