/* Records the joins and deaths whose hook has failed, until a hook succeeds for
 * that member. Each is a line of HOOKS_FAILED_FILE, which the operator may
 * remove. Any thread may call these functions. */
#ifndef HOOKS_FAILURES_H
#define HOOKS_FAILURES_H

#include "base/addr.h"
#include "io/os/state.h"
#include "io/os/thread.h"

#include <stdatomic.h>

struct hook_failures {
	struct mutex mu;     /* failures.mu; guards the file and `unsaved` */
	struct state *state; /* the state directory, or NULL without one */
	struct buf unsaved;  /* lines that could not be written to the file */
	atomic_bool has_unsaved;
};

/* Without a `state`, the failures are kept in memory. */
void hook_failures_init(struct hook_failures *f, const struct state *state);
void hook_failures_free(struct hook_failures *f);
/* Records the result of the hook member_join, or without `joins`
 * member_death. */
void hook_failures_note(struct hook_failures *f, bool joins,
			const struct addr *a, const char *name, bool failed);
bool hook_failures_exist(struct hook_failures *f);

#endif
