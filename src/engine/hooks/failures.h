/* The member events whose hook has failed, and has not succeeded for that
 * member since. They are the lines of HOOKS_FAILED_FILE, which the operator may
 * remove. Any thread. */
#ifndef HOOKS_FAILURES_H
#define HOOKS_FAILURES_H

#include "base/addr.h"
#include "io/os/state.h"
#include "io/os/thread.h"

#include <stdatomic.h>

struct hook_failures {
	struct mutex mu;     /* failures.mu */
	struct state *state; /* or NULL */
	struct buf unsaved;  /* (mu) lines that could not be written */
	atomic_bool has_unsaved;
};

/* Without a `state`, the failures are kept in memory. */
void hook_failures_init(struct hook_failures *f, const struct state *state);
void hook_failures_free(struct hook_failures *f);
/* Records the result of member_join, or else of member_death. */
void hook_failures_note(struct hook_failures *f, bool joins,
			const struct addr *a, const char *name, bool failed);
bool hook_failures_exist(struct hook_failures *f);

#endif
