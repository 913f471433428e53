/* Walks a file or folder. It follows no link and enters no mount point, so root
 * can use it on a tree that another user is changing. */
#ifndef DEPLOY_TREE_H
#define DEPLOY_TREE_H

#include "deploy/pure/entry.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

struct tree_node {
	int folder; /* with `name`, for the calls that end in "at" */
	const char *name;
	const char *path; /* relative to the root, which is "." */
	unsigned depth;
	struct stat stat;
};

struct tree_visitor {
	bool (*visit)(void *ctx, const struct tree_node *node);
	void *ctx;
	bool children_first;
};

/* Visits all that exists, in the order of entries, up to the first failure. */
bool tree_walk(const char *root, struct tree_visitor visitor);
bool tree_remove(const char *root);
/* Returns the type of an entry, 0 for the mode 0, or '?' for a special file. */
char tree_type(mode_t mode);
/* Returns the result of lstat, or zeros. */
struct stat tree_stat(const char *path);

#endif
