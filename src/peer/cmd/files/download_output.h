/* Writes the output of a download. A regular file appears under its name only
 * once it is complete. An int result is 0 or an errno. */
#ifndef PEER_CMD_DOWNLOAD_OUTPUT_H
#define PEER_CMD_DOWNLOAD_OUTPUT_H

#include "io/os/files.h"

struct download_output {
	/* file.path is NULL for a stream or a device. */
	struct atomic_file file;
	char path[PATH_MAX];
};

/* Opens `path` for writing, or stdout if it is "-". If `path` is a directory,
 * creates `name` in it, which must not exist. Call download_output_close even
 * if this fails. */
int download_output_open(struct download_output *o, const char *path,
			 const char *name);
/* Closes the output, and keeps a regular file only if `complete` is set.
 * Returns false and sets errno on failure. */
bool download_output_close(struct download_output *o, bool complete);

#endif
