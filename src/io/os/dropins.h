/* The drop-in files of a configuration FILE: those in FILE.d whose names end in
 * .ini. They apply after it, in the byte order of their names. Any thread. */
#ifndef IO_DROPINS_H
#define IO_DROPINS_H

#include "config/config.h"

#define DROPINS_MAX 100

struct dropins {
	/* If set, it must accept the folder and each file before they are read.
	 */
	bool (*is_trusted)(const char *path);
	struct buf folder, paths[DROPINS_MAX], texts[DROPINS_MAX];
	size_t count;
};

struct file_line {
	size_t file; /* 0: the main one; then the drop-ins */
	const char *path;
	unsigned line; /* 0: none */
};

/* Reads the files into a zeroed d; a missing folder has none. `why` gets a line
 * for each stray file, or the error. It is empty if is_trusted has refused. */
bool dropins_read(struct dropins *d, const char *file, struct buf *why);
/* Applies them to c, with the messages of config_read. */
bool dropins_apply(const struct dropins *d, struct config *c, struct buf *why);
/* Finds the last line that sets "section.key", in them or else in the file. */
struct file_line dropins_find(const struct dropins *d, const char *file,
			      const struct buf *text, const char *setting);
/* Returns a number that changes with the folder and with each file. */
int64_t dropins_stamp(const char *file);
void dropins_free(struct dropins *d);

#endif
