#include "deploy/disk/tree.h"

#include <dirent.h>

#define DEPTH_MAX 256

static bool walk(struct tree_node *node, const struct tree_visitor *v);

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Appends a pointer to each name in the folder, and sorts them. */
static bool list(DIR *folder, struct buf *names)
{
	const struct dirent *e;

	while (errno = 0, (e = readdir(folder)) != NULL)
		if (path_is_plain(e->d_name))
			buf_add(names,
				&(char *){ allocated(strdup(e->d_name)) },
				sizeof(char *));
	if (errno != 0 || names->failed)
		return false;
	if (names->len > 0)
		qsort(names->data, names->len / sizeof(char *), sizeof(char *),
		      compare_names);
	return true;
}

static bool walk_children(const struct tree_node *node, DIR *folder,
			  const struct tree_visitor *v)
{
	struct buf names = { 0 }, path = { 0 };
	bool ok = list(folder, &names) || FAIL("%s: %m", node->path);

	for (size_t i = 0; i < names.len / sizeof(char *); i++) {
		char *name = ((char **)(void *)names.data)[i];
		struct tree_node child = { dirfd(folder), name,
					   .depth = node->depth + 1 };

		buf_reset(&path);
		buf_fmt(&path, "%s/%s", node->path, name);
		child.path = node->depth > 0
				     ? allocated((char *)buf_text(&path))
				     : name;
		ok = ok && walk(&child, v);
		free(name);
	}
	buf_free(&names);
	buf_free(&path);
	return ok;
}

static bool enter(const struct tree_node *node, const struct tree_visitor *v)
{
	int fd = openat(node->folder, node->name,
			O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	DIR *folder;
	bool ok;

	if (fd < 0)
		return FAIL("%s: %m", node->path);
	folder = allocated(fdopendir(fd));
	/* Renaming "." always fails, but with EXDEV only between mounts. Unlike
	 * st_dev, that also finds bind mounts. */
	if (node->depth > 0 && renameat(node->folder, ".", fd, ".") != 0 &&
	    errno == EXDEV)
		ok = FAIL("%s is a mount point", node->path);
	else if (node->depth == DEPTH_MAX)
		ok = FAIL("too deeply nested: %s", node->path);
	else
		ok = walk_children(node, folder, v);
	closedir(folder);
	return ok;
}

static bool walk(struct tree_node *node, const struct tree_visitor *v)
{
	if (fstatat(node->folder, node->name, &node->stat,
		    AT_SYMLINK_NOFOLLOW) != 0)
		return errno == ENOENT || FAIL("%s: %m", node->path);
	return (v->children_first || v->visit(v->ctx, node)) &&
	       (!S_ISDIR(node->stat.st_mode) || enter(node, v)) &&
	       (!v->children_first || v->visit(v->ctx, node));
}

bool tree_walk(const char *root, struct tree_visitor visitor)
{
	struct tree_node node = { AT_FDCWD, root, .path = "." };
	const char *reason = error_text();

	if (walk(&node, &visitor))
		return true;
	text_skip(&reason, ".: ");
	return FAIL("%s: %s", root, reason);
}

static bool remove_node(void *ctx, const struct tree_node *node)
{
	int flags = S_ISDIR(node->stat.st_mode) ? AT_REMOVEDIR : 0;

	(void)ctx;
	/* Only root can empty a read-only folder. */
	return unlinkat(node->folder, node->name, flags) == 0 ||
	       (errno == EACCES && node->depth > 0 &&
		fchmod(node->folder, 0700) == 0 &&
		unlinkat(node->folder, node->name, flags) == 0) ||
	       FAIL("cannot remove %s: %m", node->path);
}

bool tree_remove(const char *root)
{
	return tree_walk(root,
			 (struct tree_visitor){ remove_node, NULL, true });
}

char tree_type(mode_t mode)
{
	if (S_ISDIR(mode) || S_ISREG(mode))
		return S_ISDIR(mode) ? 'd' : 'f';
	return S_ISLNK(mode) ? 'l' : mode != 0 ? '?' : 0;
}

struct stat tree_stat(const char *path)
{
	struct stat st;

	return lstat(path, &st) == 0 ? st : (struct stat){ 0 };
}
