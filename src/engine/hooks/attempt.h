/* Runs the hook once for an event, and decides whether to give the event up, or
 * to retry it if it is a message. */
#ifndef HOOKS_ATTEMPT_H
#define HOOKS_ATTEMPT_H

#include "engine/hooks/hooks_impl.h"

enum attempt_result {
	ATTEMPT_FINAL, /* the event counts as handled */
	ATTEMPT_RETRY, /* run the hook again at the call's retry_ms */
	ATTEMPT_STOPPED
};

/* Returns the pause before the next run, spent_ms after the first failure, or 0
 * to give up. limit_ms is [hooks] message_retry_for. Pure. */
int64_t attempt_pause_ms(int64_t spent_ms, int64_t limit_ms, bool deferred);
/* Returns whether the due retry of a value or member hook is to let other hooks
 * run first. If it took turns with them, a hook that times out would delay each
 * message by its timeout. *turn_ms, which starts as 0, keeps the time at which
 * the retry runs even though others wait. Pure. */
bool attempt_gives_way(int64_t *turn_ms, bool others_wait, int64_t now_ms);
/* Runs the hook, and blocks until it ends. If the message is then given up,
 * also runs the hook `lost`. */
enum attempt_result attempt_run(struct call *n);
/* Ends the event's attempts. If it is `handled`, its starts are forgotten. */
void attempt_end(struct call *n, bool handled);

#endif
