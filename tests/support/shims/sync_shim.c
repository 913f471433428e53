/* Watches how folders are synced. For LD_PRELOAD.
 *
 *   SYNC_TRACE   the file that gets a line for each sync of a folder: its path
 *                and its entries at that moment, separated by tabs
 *   SYNC_ERRNO   the error with which each of these syncs fails
 *   SYNC_RIVAL   the name that another process creates just before we do */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static void trace(const char *path, DIR *folder)
{
	const char *name = getenv("SYNC_TRACE");
	FILE *file = name != NULL ? fopen(name, "ae") : NULL;

	if (file == NULL)
		return;
	fputs(path, file);
	for (const struct dirent *e; (e = readdir(folder)) != NULL;)
		fprintf(file, "\t%s", e->d_name);
	fputc('\n', file);
	fclose(file);
}

int fsync(int fd)
{
	const char *error = getenv("SYNC_ERRNO"), *rival = getenv("SYNC_RIVAL");
	char link[32], path[PATH_MAX] = "";
	DIR *folder;

	snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
	(void)!readlink(link, path, sizeof path - 1);
	folder = opendir(link);
	if (folder == NULL && rival != NULL)
		(void)!symlink("rival", rival);
	if (folder != NULL) {
		trace(path, folder);
		closedir(folder);
	}
	if (folder == NULL || error == NULL)
		return (int)syscall(SYS_fsync, fd);
	errno = (int)strtol(error, NULL, 10);
	return -1;
}
