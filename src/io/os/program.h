/* Predicts whether spawn_run can start a program, without running it. */
#ifndef IO_PROGRAM_H
#define IO_PROGRAM_H

#include "base/buf.h"

/* The known facts about the process that is to start the program. The lists are
 * separated by colons. NULL means unknown: any name that needs it passes. */
struct launcher {
	const char *path;        /* directories for a name without a slash */
	const char *directories; /* its possible working directories */
	bool same_user;          /* its permissions are those of this process */
};

/* Describes this process. */
struct launcher launcher_self(void);

/* Returns false, and appends the name and the reason as visible text, only if
 * the program certainly cannot start. */
bool program_can_start(const char *name, const struct launcher *l,
		       struct buf *why);

#endif
