/* A faulty disk under the journal and the senders' logs, for LD_PRELOAD. Files
 * in the working directory control it while the process runs:
 *
 *   disk.errno      writes and syncs fail; its size is the error number
 *   disk.CALL       read, write, sync, truncate or rename fails with EIO: once
 *                   if the file is empty, otherwise until it is removed. Each
 *                   failure creates disk.failed. With disk.volatile, a failed
 *                   sync loses its writes, as on Linux
 *   disk.sector     reads of the file fail at the offset that is its size
 *   disk.block      the same for the block file
 *   disk.tail, disk.tail-blocks, disk.tail-wal
 *                   reads of that file fail from that offset on
 *   disk.slow       each sync first waits as many milliseconds as its size
 *   disk.stall      writes and syncs wait until it is removed
 *   disk.trigger    becomes disk.slow when the text TRIGGER is written
 *   disk.volatile   FILE.undo records the bytes that were overwritten since the
 *                   last sync of FILE, so that a test can put them back
 *   disk.trace      receives FILE.undo, the offset and length of each write
 *   disk.syncs      receives the name of the thread that begins each sync
 *   disk.btrfs      the file system is btrfs. Setting the attribute NOCOW on
 * the directory creates disk.nocow; files inherit it, unless disk.cow exists
 *   disk.stale      the free space is reported as it was at the first look
 *   disk.reserve    of 1000 blocks of 512 bytes, 300 are free, 50 only for root
 *   disk.pending    the process is killed after a sender's pending line
 *   disk.done       the process is killed before a sender's done line
 *
 * A sync of FILE waits while FILE.stall exists. It first removes the directory
 * disk.unheld, and goes on early if it can remove the directory disk.pass.
 * The variable DISK_SHIM_FILE names another database than messages.db. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#undef _FILE_OFFSET_BITS /* it would turn pwrite into pwrite64 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define SUFFIX ".undo"
#define TRIGGER "slow-disk"

struct undo_record {
	int64_t file_size, offset, length;
	char bytes[];
};

/* Returns what follows the database's name in the path, or NULL. */
static const char *after_name(const char *path)
{
	const char *chosen = getenv("DISK_SHIM_FILE");
	const char *name = chosen != NULL ? chosen : "messages.db";
	const char *slash = strrchr(path, '/');

	if (slash == NULL || strncmp(slash + 1, name, strlen(name)) != 0)
		return NULL;
	return slash + 1 + strlen(name);
}

static bool is_sender_log(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash != NULL && strncmp(slash, "/sender-", 8) == 0;
}

/* Returns false unless the descriptor belongs to the database or a sender. */
static bool undo_path(int fd, char path[PATH_MAX])
{
	char name[32];
	ssize_t length;

	snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
	length = readlink(name, path, PATH_MAX - sizeof SUFFIX);
	if (length < 0)
		return false;
	memcpy(path + length, SUFFIX, sizeof SUFFIX);
	return after_name(path) != NULL || is_sender_log(path);
}

static bool call_fails(const char *control)
{
	struct stat fault;

	if (stat(control, &fault) != 0 ||
	    (fault.st_size == 0 && unlink(control) != 0))
		return false;
	close(open("disk.failed", O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
	errno = EIO;
	return true;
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

static ssize_t read_at(int fd, void *buf, size_t n, off64_t offset)
{
	return preadv64(fd, &(struct iovec){ buf, n }, 1, offset);
}

/* Held during a write and its record, and while a failed sync undoes them. */
static pthread_mutex_t undo_lock = PTHREAD_MUTEX_INITIALIZER;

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
	if ((offset < file.st_size && read_at(fd, r->bytes, n, offset) < 0) ||
	    syscall(SYS_write, undo, r, sizeof *r + n) < 0)
		abort();
	free(r);
	close(undo);
}

/* Undoes the records of the file `undo`, the last one first. */
static void undo_writes(int undo, int fd)
{
	struct undo_record r;
	char *bytes;

	if (read(undo, &r, sizeof r) != (ssize_t)sizeof r)
		return;
	bytes = malloc((size_t)r.length);
	if (bytes == NULL || read(undo, bytes, (size_t)r.length) != r.length)
		abort();
	undo_writes(undo, fd);
	if (pwrite(fd, bytes, (size_t)r.length, (off_t)r.offset) < 0)
		abort();
	free(bytes);
}

static int fail_sync(const char *path, int fd)
{
	int undo;

	pthread_mutex_lock(&undo_lock);
	undo = open(path, O_RDONLY | O_CLOEXEC);
	if (undo >= 0) {
		undo_writes(undo, fd);
		close(undo);
		unlink(path);
	}
	pthread_mutex_unlock(&undo_lock);
	errno = EIO;
	return -1;
}

static bool is_bad_sector(const char *path, size_t n, off64_t offset)
{
	const char *control = NULL;
	struct stat bad;

	if (strcmp(after_name(path), SUFFIX) == 0)
		control = "disk.sector";
	if (strcmp(after_name(path), "-blocks" SUFFIX) == 0)
		control = "disk.block";
	if (control == NULL || stat(control, &bad) != 0)
		return false;
	errno = EIO;
	return offset <= bad.st_size && bad.st_size < offset + (off64_t)n;
}

static bool is_bad_tail(const char *path, off64_t end)
{
	const char *kind = after_name(path);
	char control[PATH_MAX];
	struct stat bad;

	snprintf(control, sizeof control, "disk.tail%.*s",
		 (int)(strlen(kind) - strlen(SUFFIX)), kind);
	if (stat(control, &bad) != 0)
		return false;
	errno = EIO;
	return end > bad.st_size;
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
	char path[PATH_MAX];

	if (undo_path(fd, path) && !is_sender_log(path) &&
	    (call_fails("disk.read") || is_bad_sector(path, nbytes, offset) ||
	     is_bad_tail(path, offset + (off64_t)nbytes)))
		return -1;
	return read_at(fd, buf, nbytes, offset);
}

ssize_t pread64(int fd, void *buf, size_t nbytes, off64_t offset)
{
	return pread(fd, buf, nbytes, (off_t)offset);
}

int ftruncate64(int fd, off64_t length)
{
	char path[PATH_MAX];

	if (undo_path(fd, path) && call_fails("disk.truncate"))
		return -1;
	return (int)syscall(SYS_ftruncate, fd, (off_t)length);
}

int ftruncate(int fd, off_t length)
{
	return ftruncate64(fd, length);
}

int rename(const char *old, const char *new)
{
	if (after_name(old) != NULL && call_fails("disk.rename"))
		return -1;
	return renameat(AT_FDCWD, old, AT_FDCWD, new);
}

/* The records of a replaced log do not apply to the new one. */
int renameat(int oldfd, const char *old, int newfd, const char *new)
{
	char undo[PATH_MAX];

	snprintf(undo, sizeof undo, "%s" SUFFIX, new);
	if (strncmp(new, "sender-", 7) == 0)
		unlinkat(newfd, undo, 0);
	return renameat2(oldfd, old, newfd, new, 0);
}

static void trace_write(const char *path, size_t n, off_t offset)
{
	int trace = open("disk.trace", O_WRONLY | O_APPEND | O_CLOEXEC);

	if (trace < 0)
		return;
	dprintf(trace, "%s %lld %zu\n", strrchr(path, '/') + 1,
		(long long)offset, n);
	close(trace);
}

ssize_t pwritev(int fd, const struct iovec *iovec, int count, off_t offset)
{
	char path[PATH_MAX];
	ssize_t written;
	size_t n = 0;

	if (!undo_path(fd, path))
		return pwritev2(fd, iovec, count, offset, 0);
	if (disk_fails() || call_fails("disk.write"))
		return -1;
	for (int i = 0; i < count; i++) {
		n += iovec[i].iov_len;
		if (memmem(iovec[i].iov_base, iovec[i].iov_len, TRIGGER,
			   strlen(TRIGGER)) != NULL)
			(void)rename("disk.trigger", "disk.slow");
	}
	trace_write(path, n, offset);
	pthread_mutex_lock(&undo_lock);
	if (access("disk.volatile", F_OK) == 0)
		record_undo(path, fd, n, offset);
	written = pwritev2(fd, iovec, count, offset, 0);
	pthread_mutex_unlock(&undo_lock);
	return written;
}

ssize_t pwrite64(int fd, const void *buf, size_t n, off64_t offset)
{
	return pwritev(fd, &(struct iovec){ (void *)buf, n }, 1, (off_t)offset);
}

static void crash_at(const char *control, const void *line, size_t n)
{
	if (memmem(line, n, strchr(control, '.') + 1, 4) != NULL &&
	    access(control, F_OK) == 0)
		raise(SIGKILL);
}

/* A sender's log is only appended to. */
ssize_t write(int fd, const void *buf, size_t n)
{
	char path[PATH_MAX];
	ssize_t written;

	if (!undo_path(fd, path) || !is_sender_log(path))
		return syscall(SYS_write, fd, buf, n);
	crash_at("disk.done", buf, n);
	written = pwrite64(fd, buf, n, lseek(fd, 0, SEEK_END));
	crash_at("disk.pending", buf, n);
	return written;
}

static void trace_sync(void)
{
	int trace = open("disk.syncs", O_WRONLY | O_APPEND | O_CLOEXEC);
	char thread[16] = "";

	if (trace < 0)
		return;
	prctl(PR_GET_NAME, thread);
	dprintf(trace, "%s\n", thread);
	close(trace);
}

static void delay_sync(const char *path)
{
	char stall[PATH_MAX + 1];
	struct stat delay;

	snprintf(stall, sizeof stall, "%.*s.stall",
		 (int)(strlen(path) - strlen(SUFFIX)), path);
	if (access(stall, F_OK) == 0)
		rmdir("disk.unheld");
	while (access(stall, F_OK) == 0 && rmdir("disk.pass") != 0)
		usleep(10000);
	if (stat("disk.slow", &delay) == 0)
		usleep((useconds_t)delay.st_size * 1000);
}

/* Other threads must not add a record that this sync does not cover. */
static int sync_records(const char *path, int fd)
{
	bool records = access("disk.volatile", F_OK) == 0;
	int result;

	if (records)
		pthread_mutex_lock(&undo_lock);
	result = (int)syscall(SYS_fsync, fd);
	if (result == 0)
		unlink(path);
	if (records)
		pthread_mutex_unlock(&undo_lock);
	return result;
}

int fsync(int fd)
{
	char path[PATH_MAX];

	if (!undo_path(fd, path))
		return (int)syscall(SYS_fsync, fd);
	trace_sync();
	delay_sync(path);
	if (call_fails("disk.sync"))
		return fail_sync(path, fd);
	return disk_fails() ? -1 : sync_records(path, fd);
}

int fdatasync(int fildes)
{
	return fsync(fildes);
}

int statfs(const char *file, struct statfs *buf)
{
	int fd = open(file, O_PATH | O_CLOEXEC);
	int result = fd >= 0 ? fstatfs(fd, buf) : -1;

	if (fd >= 0)
		close(fd);
	if (access("disk.btrfs", F_OK) == 0)
		buf->f_type = BTRFS_SUPER_MAGIC;
	return result;
}

int statvfs(const char *file, struct statvfs *buf)
{
	static _Atomic fsblkcnt_t first;
	int fd = open(file, O_PATH | O_CLOEXEC);
	int result = fd >= 0 ? fstatvfs(fd, buf) : -1;

	if (fd >= 0)
		close(fd);
	if (access("disk.reserve", F_OK) == 0) {
		buf->f_frsize = 512;
		buf->f_blocks = 1000;
		buf->f_bfree = 300;
		buf->f_bavail = 250;
	}
	if (result != 0 || access("disk.stale", F_OK) != 0)
		return result;
	if (first == 0)
		first = buf->f_bavail;
	buf->f_bavail = first;
	return 0;
}

int ioctl(int fd, unsigned long request, ...)
{
	char path[PATH_MAX];
	va_list rest;
	int *flags;

	va_start(rest, request);
	flags = va_arg(rest, int *);
	va_end(rest);
	if ((request != FS_IOC_GETFLAGS && request != FS_IOC_SETFLAGS) ||
	    access("disk.btrfs", F_OK) != 0)
		return (int)syscall(SYS_ioctl, fd, request, flags);
	if (request == FS_IOC_SETFLAGS && (*flags & FS_NOCOW_FL) != 0)
		close(open("disk.nocow", O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
	if (request == FS_IOC_SETFLAGS)
		return 0;
	*flags = access("disk.nocow", F_OK) == 0 ? FS_NOCOW_FL : 0;
	if (undo_path(fd, path) && access("disk.cow", F_OK) == 0)
		*flags = 0;
	return 0;
}
