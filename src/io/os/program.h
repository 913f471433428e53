/* Predicts whether spawn_run can start a program, without running it. */
#ifndef IO_PROGRAM_H
#define IO_PROGRAM_H

#include "base/buf.h"

/* Describes the process that is to start the program. The lists are separated
 * by colons. A NULL list is unknown, and a program that would be searched in it
 * is assumed to exist. */
struct launcher {
	/* The PATH that is searched for a name without a slash. */
	const char *path;
	/* The working directories that the launching process may have. */
	const char *directories;
	/* The launching process has the same permissions as this one. */
	bool same_user;
};

/* Returns a launcher with this process's PATH, working directory and user. */
struct launcher launcher_for_this_process(void);

/* Returns false only if the program certainly cannot start, and then appends
 * its escaped name and the reason to *why. */
bool program_can_start(const char *name, const struct launcher *l,
		       struct buf *why);

#endif
