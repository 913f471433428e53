/* The output of a download. A regular file appears only when it is whole. An
 * int is 0 or an errno. */
#ifndef PEER_CMD_DOWNLOAD_OUTPUT_H
#define PEER_CMD_DOWNLOAD_OUTPUT_H

#include "io/os/files.h"

struct download_output {
	struct atomic_file file; /* its path is NULL for a stream or a device */
	char path[PATH_MAX];
};

/* Opens a path, or stdout for -. In a directory it creates `name`, which must
 * not exist. Call download_output_close even if this fails. */
int download_output_open(struct download_output *o, const char *path,
			 const char *name);
/* Closes the output, and keeps a file only if it is complete. Sets errno. */
bool download_output_close(struct download_output *o, bool complete);

#endif
