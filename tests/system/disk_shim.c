/* A faulty disk under the journal, for LD_PRELOAD. Files in the working
 * directory control it while the process runs:
 *
 *   disk.errno      writes and syncs fail; its size is the error number
 *   disk.stall      writes and syncs wait until it is removed
 *   disk.volatile   FILE.undo records the bytes that were overwritten since the
 *                   last sync of FILE, so that a test can put them back */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#undef _FILE_OFFSET_BITS /* it would turn pwrite into pwrite64 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SUFFIX ".undo"

struct undo_record {
	int64_t file_size, offset, length;
	char bytes[];
};

/* Returns false unless the descriptor belongs to the journal. */
static bool undo_path(int fd, char path[PATH_MAX])
{
	char name[32];
	ssize_t length;

	snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
	length = readlink(name, path, PATH_MAX - sizeof SUFFIX);
	if (length < 0)
		return false;
	memcpy(path + length, SUFFIX, sizeof SUFFIX);
	return strstr(path, "/messages.db") != NULL;
}

static bool disk_fails(void)
{
	struct stat fault;

	while (access("disk.stall", F_OK) == 0)
		usleep(10000);
	if (stat("disk.errno", &fault) != 0 || fault.st_size == 0)
		return false;
	errno = (int)fault.st_size;
	return true;
}

static void record_undo(const char *path, int fd, size_t n, off64_t offset)
{
	int undo = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
	struct undo_record *r = calloc(1, sizeof *r + n);
	struct stat file;

	if (undo < 0 || r == NULL || fstat(fd, &file) != 0)
		abort();
	r->file_size = file.st_size;
	r->offset = offset;
	r->length = (int64_t)n;
	if (pread64(fd, r->bytes, n, offset) < 0 ||
	    write(undo, r, sizeof *r + n) < 0)
		abort();
	free(r);
	close(undo);
}

ssize_t pwrite64(int fd, const void *buf, size_t n, off64_t offset)
{
	char path[PATH_MAX];

	if (undo_path(fd, path)) {
		if (disk_fails())
			return -1;
		if (access("disk.volatile", F_OK) == 0)
			record_undo(path, fd, n, offset);
	}
	return pwrite(fd, buf, n, (off_t)offset);
}

int fsync(int fd)
{
	char path[PATH_MAX];
	bool is_journal = undo_path(fd, path);

	if ((is_journal && disk_fails()) || syscall(SYS_fsync, fd) != 0)
		return -1;
	if (is_journal)
		unlink(path);
	return 0;
}

int fdatasync(int fildes)
{
	return fsync(fildes);
}
