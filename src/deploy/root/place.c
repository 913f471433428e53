#include "deploy/root/place.h"

#include "base/utf8.h"
#include "deploy/root/trust.h"
#include "io/os/files.h"

#include <libgen.h>
#include <sys/syscall.h>

#ifndef RENAME_EXCHANGE /* musl */
#define RENAME_NOREPLACE 1
#define RENAME_EXCHANGE 2
#endif

bool place_resolve(const char *path, char resolved[ENTRY_PATH_MAX],
		   uint64_t *missing)
{
	char parent[PATH_MAX], real[PATH_MAX];
	const char *rest = strrchr(path, '/');

	for (*missing = 0;; ++*missing) {
		FORMAT(parent, "%.*s", rest > path ? (int)(rest - path) : 1,
		       path);
		if (rest == path || tree_stat(parent).st_mode != 0)
			break;
		rest = memrchr(path, '/', (size_t)(rest - path));
	}
	if (!trust_path(parent, *missing > 0))
		return false;
	if (realpath(parent, real) == NULL)
		return FAIL("%s: %m", parent);
	return (utf8_valid(real, strlen(real)) &&
		text_format(resolved, ENTRY_PATH_MAX, "%s%s",
			    real[1] != '\0' ? real : "", rest)) ||
	       FAIL("%s is too long or not UTF-8", real);
}

struct place place_of(const struct record *r)
{
	struct place p = { .path = r->attempt.path };
	const char *name = strrchr(p.path, '/') + 1;

	FORMAT(p.parent, "%.*s", (int)(name - p.path), p.path);
	FORMAT(p.staging, "%s.seedpeer-%s", p.parent, r->name);
	FORMAT(p.staged, "%s/%s", p.staging, name);
	return p;
}

/* Calls fsync or syncfs for the path. */
static bool sync_with(int (*call)(int), const char *path)
{
	int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	bool ok = fd >= 0 && call(fd) == 0;

	files_close(fd);
	return ok || FAIL("cannot sync %s: %m", path);
}

bool place_sync_path(const char *path)
{
	return sync_with(fsync, path);
}

bool place_make_folder(const char *path, mode_t mode)
{
	char copy[PATH_MAX];
	const char *parent;

	if (tree_stat(path).st_mode != 0)
		return trust_path(path, true);
	FORMAT(copy, "%s", path);
	parent = dirname(copy);
	return place_make_folder(parent, 0755) &&
	       (mkdir(path, mode) == 0 || FAIL("cannot create %s: %m", path)) &&
	       place_sync_path(parent);
}

bool place_create(const struct place *p)
{
	return place_make_folder(p->parent, 0755) &&
	       trust_path(p->parent, false) && tree_remove(p->staging) &&
	       place_make_folder(p->staging, 0700);
}

/* One syncfs is much faster than an fsync for each file of a folder. */
bool place_sync(const struct place *p)
{
	mode_t mode = tree_stat(p->staged).st_mode;

	return (mode == 0 ||
		sync_with(S_ISDIR(mode) ? syncfs : fsync, p->staged)) &&
	       place_sync_path(p->staging);
}

static bool sync_folders(const struct place *p)
{
	return place_sync_path(p->parent) && place_sync_path(p->staging);
}

bool place_swap(const struct place *p)
{
	bool has_path = tree_stat(p->path).st_mode != 0;
	bool has_staged = tree_stat(p->staged).st_mode != 0;

	if ((!has_path && !has_staged) ||
	    syscall(SYS_renameat2, AT_FDCWD, has_path ? p->path : p->staged,
		    AT_FDCWD, has_path ? p->staged : p->path,
		    has_path && has_staged ? RENAME_EXCHANGE
					   : RENAME_NOREPLACE) == 0)
		return sync_folders(p);
	if (errno == EINVAL || errno == ENOSYS || errno == EXDEV)
		return FAIL("the file system cannot swap %s atomically",
			    p->path);
	return FAIL("cannot replace %s: %s", p->path,
		    errno == EBUSY ? "it is a mount point" : strerror(errno));
}

bool place_restore(const struct place *p, uint64_t old_inode)
{
	struct stat st = { 0 };

	if (access(p->staging, F_OK) != 0 && errno == ENOENT)
		return true;
	if (!trust_path(p->staging, false))
		return false;
	if (lstat(p->staged, &st) != 0 && errno != ENOENT)
		return FAIL("%s: %m", p->staged);
	return st.st_ino == old_inode ? place_swap(p) : sync_folders(p);
}

void place_clean(const struct place *p, uint64_t parents)
{
	char copy[PATH_MAX], *folder = copy;

	/* A step may have handed the parents to another user. */
	if (trust_path(p->parent, false) && !tree_remove(p->staging))
		SAY("%s", error_text());
	for (FORMAT(copy, "%s", p->parent); parents > 0; parents--) {
		if (trust_path(folder, false))
			rmdir(folder);
		folder = dirname(folder);
	}
	place_sync_path(folder);
}
