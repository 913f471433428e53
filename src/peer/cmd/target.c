#include "peer/cmd/target.h"

#include "base/crypto.h"
#include "io/os/files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Creates the file beside its path; if possible without a name, so that a
 * signal leaves nothing. It takes the owner and mode of the one it replaces. */
static int create(struct target *t, const struct stat *old)
{
	int folder = (int)(basename(t->path) - t->path);
	mode_t mode = old != NULL ? 0600 : 0666;
	unsigned long long id;

	crypto_random(&id, sizeof id);
	(void)snprintf(t->temporary, sizeof t->temporary, "%.*s.", folder,
		       t->path);
	if (access("/proc/self/fd", X_OK) == 0)
		t->fd = open(t->temporary, O_TMPFILE | O_WRONLY, mode);
	t->unnamed = t->fd >= 0;
	(void)snprintf(t->temporary + folder, 32, ".download-%llx", id);
	if (!t->unnamed)
		t->fd = open(t->temporary, O_CREAT | O_EXCL | O_WRONLY, mode);
	if (t->fd >= 0 && old != NULL) {
		(void)!fchown(t->fd, (uid_t)-1, old->st_gid);
		(void)!fchown(t->fd, old->st_uid, (gid_t)-1);
		(void)fchmod(t->fd, old->st_mode & 0777);
	}
	return t->fd >= 0 ? 0 : errno;
}

int target_open(struct target *t, const char *path, const char *name)
{
	struct stat st;
	bool exists = stat(path, &st) == 0;
	int fd = STDOUT_FILENO;
	char *rest = NULL;

	*t = (struct target){ -1, !exists || !S_ISDIR(st.st_mode),
			      .path = "the output" };
	if (exists && strncmp(path, "/dev/fd/", 8) == 0 && !S_ISDIR(st.st_mode))
		fd = (int)strtol(path + 8, &rest, 10);
	if (strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0 ||
	    (rest != NULL && *rest == '\0'))
		return (t->fd = dup(fd)) >= 0 ? 0 : errno;
	if (snprintf(t->path, PATH_MAX, t->replaces ? "%s" : "%s/%s", path,
		     name) >= PATH_MAX)
		return ENAMETOOLONG;
	if (!t->replaces && lstat(t->path, &st) == 0)
		return EEXIST;
	if (!t->replaces || !exists)
		return create(t, NULL);
	if (S_ISREG(st.st_mode))
		return realpath(path, t->path) != NULL ? create(t, &st) : errno;
	t->fd = open(path, O_WRONLY);
	return t->fd >= 0 ? 0 : errno;
}

int target_commit(struct target *t)
{
	char self[32];

	if (*t->temporary == '\0')
		return 0;
	(void)snprintf(self, sizeof self, "/proc/self/fd/%d", t->fd);
	if (fsync(t->fd) != 0 ||
	    (t->unnamed && linkat(AT_FDCWD, self, AT_FDCWD, t->temporary,
				  AT_SYMLINK_FOLLOW) != 0))
		return errno;
	if (!t->replaces && link(t->temporary, t->path) == 0)
		return 0;
	/* FAT has no hard links, so there the check is not atomic. */
	if (!t->replaces && lstat(t->path, &(struct stat){ 0 }) == 0)
		return EEXIST;
	return rename(t->temporary, t->path) == 0 ? 0 : errno;
}

void target_close(struct target *t)
{
	if (t->fd >= 0 && *t->temporary != '\0')
		(void)unlink(t->temporary);
	files_close(t->fd);
}
