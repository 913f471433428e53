#include "peer/cmd/download_output.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Creates the file, with the owner and mode of the one it replaces. */
static int create(struct download_output *o, const struct stat *old)
{
	o->file.path = o->path;
	if (!files_begin(&o->file, old != NULL ? 0600 : 0666))
		return errno;
	if (old != NULL) {
		(void)!fchown(o->file.fd, (uid_t)-1, old->st_gid);
		(void)!fchown(o->file.fd, old->st_uid, (gid_t)-1);
		(void)fchmod(o->file.fd, old->st_mode & 0777);
	}
	return 0;
}

int download_output_open(struct download_output *o, const char *path,
			 const char *name)
{
	struct stat st;
	bool exists = stat(path, &st) == 0;
	bool in_folder = exists && S_ISDIR(st.st_mode);
	int fd = STDOUT_FILENO;
	char *rest = NULL;

	*o = (struct download_output){
		{ AT_FDCWD, .exclusive = in_folder, .fd = -1 }, "the output"
	};
	if (exists && strncmp(path, "/dev/fd/", 8) == 0 && !in_folder)
		fd = (int)strtol(path + 8, &rest, 10);
	if (strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0 ||
	    (rest != NULL && *rest == '\0'))
		return (o->file.fd = dup(fd)) >= 0 ? 0 : errno;
	if (snprintf(o->path, PATH_MAX, in_folder ? "%s/%s" : "%s", path,
		     name) >= PATH_MAX)
		return ENAMETOOLONG;
	if (in_folder && lstat(o->path, &st) == 0)
		return EEXIST;
	if (in_folder || !exists)
		return create(o, NULL);
	if (S_ISREG(st.st_mode))
		return realpath(path, o->path) != NULL ? create(o, &st) : errno;
	return (o->file.fd = open(path, O_WRONLY)) >= 0 ? 0 : errno;
}

bool download_output_close(struct download_output *o, bool complete)
{
	if (o->file.path != NULL)
		return files_finish(&o->file, complete) || !complete;
	files_close(o->file.fd);
	return true;
}
