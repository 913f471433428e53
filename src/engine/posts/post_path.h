/* Builds the paths of queues, marks and posted files. Pure. */
#ifndef POSTS_POST_PATH_H
#define POSTS_POST_PATH_H

#include "base/buf.h"

#include <limits.h>

/* The room beyond PATH_MAX holds the longest names that this module appends to
 * a folder, so that callers may edit the end of a path. */
struct post_path {
	char s[PATH_MAX + 256];
};

/* Formats a path. One that does not fit is cut, but stays longer than PATH_MAX.
 * Every system call then fails with ENAMETOOLONG, and none can reach another
 * file or report that the file is missing. */
struct post_path post_path(const char *format, ...) PRINTF_LIKE(1, 2);

#endif
