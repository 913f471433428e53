/* Walks a file or folder. It follows no link and enters no mount point, so root
 * can use it on a tree that another user is changing. */
#ifndef DEPLOY_TREE_H
#define DEPLOY_TREE_H

#include "deploy/pure/entry.h"
#include "io/os/tree_entries.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#define ACCESS_ACL "system.posix_acl_access"
#define DEFAULT_ACL "system.posix_acl_default"

struct tree_node {
	int folder; /* with `name`, for the calls that end in "at" */
	const char *name;
	const char *path; /* relative to the root, which is "." */
	unsigned depth;
	struct stat stat;
	const char *keep; /* the patterns that the walk skips */
};

struct tree_visitor {
	bool (*visit)(void *ctx, const struct tree_node *node);
	void *ctx;
	bool children_first;
};

/* Visits all that exists, in the order of entries, up to the first failure. */
bool tree_walk(const char *root, struct tree_visitor visitor);
/* Does the same, but skips the paths that match a target's `keep`. */
bool tree_walk_except(const char *root, const char *keep,
		      struct tree_visitor visitor);
/* Returns whether a pattern matches the node, or the database that it serves.
 */
bool tree_is_kept(const struct tree_node *node);
/* Returns whether the path names a side file of SQLite, and copies the path of
 * its database. */
bool tree_database_of(const char *path, char database[PATH_MAX]);
/* Returns whether an entry is a folder, or a file that begins with text. */
bool tree_is_text(int folder, const char *name);
/* Visits each name in an open folder, or in `other` unless that is -1, once.
 * These nodes have no `stat`. */
bool tree_each(const struct tree_node *node, int folder, int other,
	       bool (*visit)(void *, const struct tree_node *), void *ctx);
/* Renames an entry, unless the new name exists. It sets only errno. */
bool tree_move(int from, const char *name, int to, const char *new_name);
/* Exchanges two entries atomically. Either may be missing. */
bool tree_swap(int a, const char *a_name, int b, const char *b_name);
/* Gets the result of lstat, or zeros if the entry is missing. */
bool tree_look(int folder, const char *name, struct stat *st);
/* Returns the mode with the rights of the group in place of an ACL's mask. */
mode_t tree_plain_mode(int folder, const char *name, mode_t mode);
bool tree_remove(const char *root);
/* Returns the type of an entry, 0 for the mode 0, or '?' for a special file. */
char tree_type(mode_t mode);
/* Returns the result of lstat, or zeros. */
struct stat tree_stat(const char *path);

#endif
