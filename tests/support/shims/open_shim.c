/* Removes a file at the moment at which it is opened to write, for LD_PRELOAD.
 * A symbolic link in the working directory has its base name, and is used once:
 *
 *   remove.before   the file goes just before it is opened
 *   remove.after    the file goes just after it was opened
 *   remove.logged   the file goes just after its -wal file was opened
 *   remove.renamed  the file goes just after it got its name
 *   remove.reopened the file goes just before it is opened after that */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#undef _FILE_OFFSET_BITS /* it would turn open into open64 */
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void remove_if_named(const char *link, const char *path)
{
	const char *slash = strrchr(path, '/');
	char named[PATH_MAX] = "";

	if (slash != NULL && readlink(link, named, sizeof named - 1) > 0 &&
	    strcmp(named, slash + 1) == 0 && unlink(path) == 0)
		(void)unlink(link);
}

static int open_and_remove(const char *path, int flags, mode_t mode)
{
	const char *suffix = strrchr(path, '-');
	char database[PATH_MAX] = "";
	int fd;

	if ((flags & O_ACCMODE) == O_RDONLY)
		return openat(AT_FDCWD, path, flags | O_LARGEFILE, mode);
	remove_if_named("remove.before", path);
	fd = openat(AT_FDCWD, path, flags | O_LARGEFILE, mode);
	if (fd >= 0)
		remove_if_named("remove.after", path);
	if (fd >= 0 && suffix != NULL && strcmp(suffix, "-wal") == 0) {
		snprintf(database, sizeof database, "%.*s",
			 (int)(suffix - path), path);
		remove_if_named("remove.logged", database);
	}
	return fd;
}

int open(const char *file, int oflag, ...)
{
	va_list arguments;
	mode_t mode;

	va_start(arguments, oflag);
	mode = va_arg(arguments, mode_t);
	va_end(arguments);
	return open_and_remove(file, oflag, mode);
}

int open64(const char *file, int oflag, ...) __attribute__((alias("open")));

int rename(const char *old, const char *new)
{
	int result = renameat(AT_FDCWD, old, AT_FDCWD, new);

	remove_if_named("remove.renamed", new);
	if (strstr(new, "/messages.db") != NULL)
		renameat(AT_FDCWD, "remove.reopened", AT_FDCWD,
			 "remove.before");
	return result;
}
