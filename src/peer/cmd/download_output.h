/* The output of a download. A regular file appears only when it is whole. An
 * int is 0 or an errno. */
#ifndef PEER_CMD_DOWNLOAD_OUTPUT_H
#define PEER_CMD_DOWNLOAD_OUTPUT_H

#include <limits.h>
#include <stdbool.h>

struct download_output {
	int fd;
	bool replaces, unnamed;
	char path[PATH_MAX];
	char temporary[PATH_MAX + 32]; /* empty for stdout, a pipe or a device */
};

/* Opens a path, or stdout for -. In a directory it creates `name`, which must
 * not exist. Call download_output_close even if this fails. */
int download_output_open(struct download_output *o, const char *path,
			 const char *name);
/* Syncs the file, and gives it its name. */
int download_output_commit(struct download_output *o);
void download_output_close(struct download_output *o);

#endif
