/* Removes a file at the moment at which SQLite opens it, for LD_PRELOAD. A
 * symbolic link in the working directory names the file, and is used once:
 *
 *   remove.before   the file goes just before it is opened
 *   remove.after    the file goes just after it was opened */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#undef _FILE_OFFSET_BITS /* it would turn open into open64 */
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

static void remove_if_named(const char *link, const char *path)
{
	char named[PATH_MAX] = "";

	if (readlink(link, named, sizeof named - 1) > 0 &&
	    strcmp(named, path) == 0 && unlink(path) == 0)
		(void)unlink(link);
}

int open64(const char *path, int flags, ...)
{
	va_list arguments;
	mode_t mode;
	int fd;

	va_start(arguments, flags);
	mode = va_arg(arguments, mode_t);
	va_end(arguments);
	remove_if_named("remove.before", path);
	fd = openat(AT_FDCWD, path, flags | O_LARGEFILE, mode);
	if (fd >= 0)
		remove_if_named("remove.after", path);
	return fd;
}
