#include "peer/cmd/download_output.h"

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
static int create(struct download_output *o, const struct stat *old)
{
	int folder = (int)(basename(o->path) - o->path);
	mode_t mode = old != NULL ? 0600 : 0666;
	unsigned long long id;

	crypto_random(&id, sizeof id);
	(void)snprintf(o->temporary, sizeof o->temporary, "%.*s.", folder,
		       o->path);
	if (access("/proc/self/fd", X_OK) == 0)
		o->fd = open(o->temporary, O_TMPFILE | O_WRONLY, mode);
	o->unnamed = o->fd >= 0;
	(void)snprintf(o->temporary + folder, 32, ".download-%llx", id);
	if (!o->unnamed)
		o->fd = open(o->temporary, O_CREAT | O_EXCL | O_WRONLY, mode);
	if (o->fd >= 0 && old != NULL) {
		(void)!fchown(o->fd, (uid_t)-1, old->st_gid);
		(void)!fchown(o->fd, old->st_uid, (gid_t)-1);
		(void)fchmod(o->fd, old->st_mode & 0777);
	}
	return o->fd >= 0 ? 0 : errno;
}

int download_output_open(struct download_output *o, const char *path,
			 const char *name)
{
	struct stat st;
	bool exists = stat(path, &st) == 0;
	int fd = STDOUT_FILENO;
	char *rest = NULL;

	*o = (struct download_output){ -1, !exists || !S_ISDIR(st.st_mode),
				       .path = "the output" };
	if (exists && strncmp(path, "/dev/fd/", 8) == 0 && !S_ISDIR(st.st_mode))
		fd = (int)strtol(path + 8, &rest, 10);
	if (strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0 ||
	    (rest != NULL && *rest == '\0'))
		return (o->fd = dup(fd)) >= 0 ? 0 : errno;
	if (snprintf(o->path, PATH_MAX, o->replaces ? "%s" : "%s/%s", path,
		     name) >= PATH_MAX)
		return ENAMETOOLONG;
	if (!o->replaces && lstat(o->path, &st) == 0)
		return EEXIST;
	if (!o->replaces || !exists)
		return create(o, NULL);
	if (S_ISREG(st.st_mode))
		return realpath(path, o->path) != NULL ? create(o, &st) : errno;
	o->fd = open(path, O_WRONLY);
	return o->fd >= 0 ? 0 : errno;
}

int download_output_commit(struct download_output *o)
{
	char self[32];

	if (*o->temporary == '\0')
		return 0;
	(void)snprintf(self, sizeof self, "/proc/self/fd/%d", o->fd);
	if (fsync(o->fd) != 0 ||
	    (o->unnamed && linkat(AT_FDCWD, self, AT_FDCWD, o->temporary,
				  AT_SYMLINK_FOLLOW) != 0))
		return errno;
	if (!o->replaces && link(o->temporary, o->path) == 0)
		return 0;
	/* FAT has no hard links, so there the check is not atomic. */
	if (!o->replaces && lstat(o->path, &(struct stat){ 0 }) == 0)
		return EEXIST;
	return rename(o->temporary, o->path) == 0 ? 0 : errno;
}

void download_output_close(struct download_output *o)
{
	if (o->fd >= 0 && *o->temporary != '\0')
		(void)unlink(o->temporary);
	files_close(o->fd);
}
