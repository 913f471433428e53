/* One run of the hook for a message or a loss, and what follows from its result
 * under [hooks] message_retry_for. */
#ifndef HOOKS_ATTEMPT_H
#define HOOKS_ATTEMPT_H

#include "engine/hooks/hooks_impl.h"

enum attempt_result {
	ATTEMPT_FINAL, /* the event counts as handled */
	ATTEMPT_RETRY, /* at the call's retry_ms */
	ATTEMPT_STOPPED
};

/* Returns the pause before the next run, spent_ms after the first failure, or 0
 * to give up. Pure. */
int64_t attempt_pause_ms(int64_t spent_ms, int64_t limit_ms);
/* Blocks while the hook runs, and the hook `lost` if it gives up. */
enum attempt_result attempt_run(struct call *n);

#endif
