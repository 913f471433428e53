/* Counts the starts of the daemon that an event's hook has not survived, so
 * that a hook which reboots its machine cannot do so for ever.
 *
 * A line "EVENT ADDRESS INCARNATION SEQ" is added to the file hooks.started
 * before a run, and removed if the daemon outlives the run. Interrupted hooks
 * come first after a start, so only the first messages are recorded, and later
 * ones cost no sync. A write error leaves the run uncounted.
 *
 * Any thread that holds no lock; calls may wait for the disk. */
#ifndef HOOKS_STARTS_H
#define HOOKS_STARTS_H

#include "io/os/state.h"
#include "io/os/thread.h"

struct call;

struct hook_starts {
	struct mutex mu;     /* starts.mu; guards the fields below */
	struct state *state; /* the state directory; NULL records nothing */
	struct buf lines;    /* the content of the file */
	uint64_t messages;   /* how many hook_starts_select has seen */
};

/* Reads the file, unless `state` is NULL. */
void hook_starts_init(struct hook_starts *s, const struct state *state);
void hook_starts_free(struct hook_starts *s);
/* Returns whether the runs for a message or loss are to be recorded, given that
 * `at_once` hooks run together. Call it once for each of them. */
bool hook_starts_select(const struct call *c, uint64_t at_once);
unsigned hook_starts_count(const struct call *c);
/* Sets the event's count, and waits for the disk. */
void hook_starts_set(const struct call *c, unsigned count);

#endif
