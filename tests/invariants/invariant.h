/* Checks of the product's internal state, for the builds that only tests use.
 *
 * Each file of this folder checks one subject. It defines __wrap_NAME for a
 * function that runs while the state is consistent and its lock is held.
 * tests/rules.mk finds those names and links with --wrap, so the linker sends
 * the calls from other files through the check, and src needs no change. */
#ifndef TESTS_INVARIANT_H
#define TESTS_INVARIANT_H

#include <stdio.h>
#include <stdlib.h>

/* Declares __real_NAME and __wrap_NAME with the type of the function NAME.
 * Write it at the start of a line, where tests/rules.mk looks for it. */
#define WRAP(name) __typeof__(name) __real_##name, __wrap_##name

/* Aborts if the condition is false, also with NDEBUG. The process tests look
 * for "runtime error:", as in a sanitizer's report, so they fail even if they
 * expect the process to die. */
#define INVARIANT(condition) \
	((condition) ? (void)0 : invariant_fail(__FILE__, __LINE__, #condition))

static inline _Noreturn void invariant_fail(const char *file, int line,
					    const char *condition)
{
	dprintf(2, "%s:%d: runtime error: invariant violated: %s\n", file, line,
		condition);
	abort();
}

#endif
