/* Worker threads that come when there is work and leave when there is none.
 *
 * Jobs begin in the order they were submitted, up to threads_max at once; a
 * worker that finds nothing to do for POOL_IDLE_MS ends. To start and end a
 * thread costs as much as all else that is done for a short conversation. For
 * what blocks: connections, dials, questions to seeds, verifications.
 */
#ifndef IO_POOL_H
#define IO_POOL_H

#include "io/os/waker.h"

#define POOL_IDLE_MS 1000

struct job {
	struct job *prev, *next;
	/* Runs once and owns the job from then on. With stopped true it must
	 * only free it: the pool ended before its turn came (w is NULL). */
	void (*run)(struct job *j, struct waker *w, bool stopped);
};

struct pool;

/* With a queue_max of 0 a job begins at once or is refused. */
enum err MUST_CHECK pool_start(struct pool **p, const char *name,
			       size_t threads_max, size_t queue_max);
/* ERR_FULL, ERR_STOPPED, ERR_SYSTEM (no thread could be made): the job stays
 * the caller's. Never blocks; may be called with node.mu held. */
enum err MUST_CHECK pool_submit(struct pool *p, struct job *j);
/* Other limits from now on. Workers beyond them leave once their job is done;
 * what is queued stays. */
void pool_limit(struct pool *p, size_t threads_max, size_t queue_max);
/* Jobs queued or running. */
size_t pool_busy(struct pool *p);
/* Waits until there are none, and returns true; or until `gives_up`, which may
 * be NULL, returns true. It is asked whenever a job ends, and at each
 * clock_next_check. */
bool pool_wait(struct pool *p, bool (*gives_up)(void *ctx), void *ctx);
/* The same, but it also gives up at the deadline. */
bool pool_wait_until(struct pool *p, int64_t deadline_ms,
		     bool (*gives_up)(void *ctx), void *ctx);
/* Wakes every worker; waiting jobs are run with stopped = true. */
void pool_stop(struct pool *p); /* NULL is fine */
/* Stops and frees the pool; NULL is fine. If one of its jobs calls this, that
 * job's thread frees the pool after the job, and nobody joins it. */
void pool_join(struct pool *p);

#endif
