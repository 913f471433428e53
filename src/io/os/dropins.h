/* The drop-in files of a configuration FILE: those in FILE.d whose names end in
 * .ini. They apply after it, in the byte order of their names. Any thread. */
#ifndef IO_DROPINS_H
#define IO_DROPINS_H

#include "config/config.h"

#define DROPINS_MAX 100

struct dropins {
	/* An optional check of the directory and of each file before it is
	 * read. If it returns false, reading fails. */
	bool (*is_trusted)(const char *path);
	struct buf folder, paths[DROPINS_MAX], texts[DROPINS_MAX];
	size_t count;
};

struct file_line {
	size_t file; /* 0 for the main file, i + 1 for drop-in i */
	const char *path;
	unsigned line; /* counted from 1; 0 if no line was found */
};

/* Reads the drop-ins of `file` into *d, which must be zeroed. A missing
 * directory is no error. On success, *why has a line for each file ignored for
 * not being named *.ini. On failure it has the error, or is empty if is_trusted
 * has refused. */
bool dropins_read(struct dropins *d, const char *file, struct buf *why);
/* Applies the drop-ins to `c` in order. *why gets the errors and warnings of
 * config_read. */
bool dropins_apply(const struct dropins *d, struct config *c, struct buf *why);
/* Finds the last line that sets `setting` ("section.key") in the drop-ins, or
 * else in `text`, the content of the main file. */
struct file_line dropins_find_setting(const struct dropins *d, const char *file,
				      const struct buf *text,
				      const char *setting);
/* Returns a fingerprint that changes when the drop-in directory or one of its
 * files changes. */
int64_t dropins_fingerprint(const char *file);
void dropins_free(struct dropins *d);

#endif
