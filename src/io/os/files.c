#include "io/os/files.h"

#include "io/os/clofork.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define READ_BYTES 65536

enum err files_read_all(int fd, size_t max, struct buf *out)
{
	size_t before = out->len;
	ssize_t n = 1;

	while (n != 0 && out->len - before <= max) {
		if (!buf_reserve(out, READ_BYTES))
			return ERR_NOMEM;
		n = read(fd, out->data + out->len, READ_BYTES);
		if (n < 0 && errno != EINTR)
			return ERR_SYSTEM;
		out->len += n > 0 ? (size_t)n : 0;
	}
	return n == 0 ? ERR_OK : ERR_TOO_LONG;
}

uint64_t files_created_ms(const char *path)
{
#ifdef STATX_BTIME
	struct statx st;

	if (statx(AT_FDCWD, path, 0, STATX_BTIME, &st) == 0 &&
	    (st.stx_mask & STATX_BTIME) != 0)
		return (uint64_t)st.stx_btime.tv_sec * 1000 +
		       st.stx_btime.tv_nsec / 1000000;
#endif
	(void)path;
	return 0;
}

void files_close(int fd)
{
	clofork_close(fd);
}

enum err files_explain(struct buf *why, const char *path, const char *what)
{
	buf_visible(why, path, strlen(path));
	buf_fmt(why, ": %s", what);
	return ERR_SYSTEM;
}

int stream_twin(int fd, int access)
{
	int other = access == O_RDONLY ? O_WRONLY : O_RDONLY;
	struct stat st;
	char path[64];

	if (fstat(fd, &st) != 0 ||
	    (!S_ISFIFO(st.st_mode) && !S_ISCHR(st.st_mode)) ||
	    (fcntl(fd, F_GETFL) & O_ACCMODE) == other)
		return -1;
	snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
	return open(path, access | O_NONBLOCK | O_CLOEXEC | O_NOCTTY);
}

bool stream_ends_torn(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	char last = '\n';
	off_t size;

	if (fd < 0)
		return false;
	size = lseek(fd, 0, SEEK_END);
	if (size > 0)
		(void)!pread(fd, &last, 1, size - 1);
	close(fd);
	return last != '\n';
}

/* --- directories ------------------------------------------------------- */

int directory_make_parents(const char *path)
{
	char *copy = strdup(path);
	int error = copy != NULL ? 0 : ENOMEM;

	for (char *p = copy; p != NULL && *p != '\0'; p++) {
		if (p == copy || *p != '/' || p[strspn(p, "/")] == '\0')
			continue; /* at its end it is not a parent's */
		*p = '\0';
		if (mkdir(copy, 0777) == 0 || errno == EEXIST)
			error = 0;
		else if (error == 0)
			error = errno;
		*p = '/';
	}
	free(copy);
	return error;
}

static int make(const char *path)
{
	int error = directory_make_parents(path);

	if (error == 0 && mkdir(path, 0700) != 0 && errno != EEXIST)
		error = errno;
	errno = error;
	return error == 0 ? 0 : -1;
}

/* Why it will not do, or NULL. A directory that is shared on purpose, as /tmp
 * and /var/log are, must stay so: then the cure is another one. */
static const char *fault(int fd)
{
	struct stat st;
	bool shared;

	if (fd < 0 || fstat(fd, &st) != 0)
		return strerror(errno);
	if (st.st_uid != geteuid())
		return "belongs to another user; specify a new directory, "
		       "which will be created";
	shared = (st.st_mode & (S_ISVTX | S_ISGID)) != 0 ||
		 st.st_gid != getegid();
	if ((st.st_mode & 022) != 0)
		return shared ? "is shared and writable by other users; "
				"specify a new subdirectory, which will be "
				"created with mode 700"
			      : "is writable by other users; chmod 700 it";
	return NULL;
}

enum err directory_open(const char *path, int *fd, struct buf *why)
{
	int dir = -1;
	const char *wrong;

	if (make(path) == 0)
		dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	wrong = fault(dir);
	if (wrong == NULL) {
		*fd = dir;
		return ERR_OK;
	}
	files_close(dir);
	return files_explain(why, path, wrong);
}

bool directory_would_do(const char *path)
{
	char *copy = strdup(path), *at = copy;
	bool would = false;
	int error = ENOMEM;

	/* The nearest one that is there decides. */
	while (at != NULL) {
		would = access(at, W_OK | X_OK) == 0;
		error = errno;
		if (would || error != ENOENT || strcmp(at, ".") == 0)
			break;
		at = dirname(at);
	}
	free(copy);
	errno = error;
	return would;
}

enum err directory_check(const char *path, struct buf *why)
{
	int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const char *wrong;

	if (dir < 0 && errno == ENOENT && directory_would_do(path))
		return ERR_OK;
	wrong = fault(dir);
	if (wrong == NULL && !directory_would_do(path))
		wrong = strerror(errno); /* a disk that is read-only */
	files_close(dir);
	return wrong == NULL ? ERR_OK : files_explain(why, path, wrong);
}

enum err files_read_path(const char *path, size_t max, struct buf *out)
{
	int fd = strcmp(path, "-") == 0
			 ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
			 : open(path, O_RDONLY | O_CLOEXEC);
	enum err e = fd < 0 ? ERR_SYSTEM : files_read_all(fd, max, out);

	files_close(fd);
	return e;
}
