/* Invariants of the member that answers queries. */
#include "invariant.h"

#include "engine/member/answer/query.h"
#include "engine/member/answer/query_queue.h"
#include "io/os/clock.h"

WRAP(query_serve);

static atomic_uint started, ended;

/* While no query is being served, none is counted as running or waiting. */
static void check_if_idle(struct member *me, unsigned ended_so_far)
{
	unsigned programs = me->queries, queued = query_queue_count();
	uint64_t failed = me->counters.queries_failed;

	INVARIANT(failed <= me->counters.queries);
	/* `started` is read last, to rule out a query that began meanwhile. */
	if (started == ended_so_far)
		INVARIANT(programs == 0 && queued == 0);
}

bool __wrap_query_serve(struct member *me, struct talk *t, struct conn *conn,
			const struct msg_query *q, int64_t *invited_ms)
{
	int64_t begun_ms = clock_ms();
	bool more;

	started++;
	more = __real_query_serve(me, t, conn, q, invited_ms);
	/* The next query's timeout counts from this answer. */
	INVARIANT(*invited_ms >= begun_ms);
	check_if_idle(me, ++ended);
	return more;
}
