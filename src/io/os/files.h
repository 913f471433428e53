/* Files, directories and streams. Any thread. */
#ifndef IO_FILES_H
#define IO_FILES_H

#include "base/buf.h"

#include <limits.h>
#include <sys/types.h>

/* All that is left of fd, behind what is in out. ERR_TOO_LONG: more than max
 * bytes, of which some are there; ERR_NOMEM; ERR_SYSTEM with errno. */
enum err MUST_CHECK files_read_all(int fd, size_t max, struct buf *out);
/* The same for a path, where - is stdin. */
enum err MUST_CHECK files_read_path(const char *path, size_t max,
				    struct buf *out);
void files_close(int fd); /* -1 is fine; keeps errno */
/* Returns when the file was created, in ms since 1970, or 0 if that is unknown.
 */
uint64_t files_created_ms(const char *path);
/* "PATH: what is wrong". Returns ERR_SYSTEM. */
enum err files_explain(struct buf *why, const char *path, const char *what);
/* A pipe or terminal opened anew, which never blocks, without doing that to
 * whoever shares it; access: O_RDONLY or O_WRONLY. -1: fd is something else, or
 * cannot be opened, or was not open for that: then it stays so (a stdout that
 * was closed would else take everything, and all would be lost in silence; see
 * signals_begin). */
int stream_twin(int fd, int access);
/* A file that a crash or a full disk ended within a line: the next one would
 * become a part of that. Not for a FIFO, which may block. */
bool stream_ends_torn(const char *path);

/* A file that a crash or a power loss leaves whole, either old or new. */
struct atomic_file {
	int folder; /* the directory of a plain name, or AT_FDCWD */
	const char *path, *suffix; /* without a suffix, `temporary` is random */
	bool exclusive, unsynced;  /* replace nothing; do not await the disk */
	int fd;                    /* files_begin sets it, and the rest */
	bool unnamed;
	const char *step; /* that failed: "write", "replace" or "sync" */
	char temporary[PATH_MAX + 32];
};

struct rights {
	uid_t user; /* -1, also for the group: as for any new file */
	gid_t group;
	mode_t mode;
};
#define OWN_RIGHTS(mode) (&(struct rights){ (uid_t)-1, (gid_t)-1, mode })

/* Writes it, with the mode 0600 for NULL. All of these set errno. */
bool files_write(struct atomic_file *f, const struct buf *text,
		 const struct rights *r);
/* Do the same around writes to f->fd. An incomplete file is discarded. */
bool files_begin(struct atomic_file *f, mode_t mode);
bool files_finish(struct atomic_file *f, bool complete);
bool files_write_all(int fd, const char *bytes, size_t n);
/* Sync a file, or the folder of a path, if that is supported and permitted. */
bool files_sync(int fd);
bool files_sync_folder(const char *path);

/* A directory that is a daemon's own: nobody else can put anything into it.
 * Opens it, made when it is not there (0700, its parents as by mkdir -p). On
 * anything but ERR_OK *why says in a sentence what is wrong: it belongs to
 * somebody else, others may write to it, or what the kernel said. The caller
 * closes *fd. */
enum err MUST_CHECK directory_open(const char *path, int *fd, struct buf *why);
/* What that would say, without making it. */
enum err MUST_CHECK directory_check(const char *path, struct buf *why);
/* May we write there, or, if it is not there, make it? Else errno says why. */
bool directory_would_do(const char *path);
/* Returns whether only root and `uid` can change the directory or a component
 * of its path. In a sticky directory such as /tmp, root must own the entry. */
bool directory_is_exclusive(const char *path, uid_t uid);

/* Makes the directories on the way to path, as mkdir -p does, with the usual
 * mode. Returns 0, or why that failed: open would only say that one is missing.
 */
int directory_make_parents(const char *path);

#endif
