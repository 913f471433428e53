/* The output of a download. A regular file appears only when it is whole. An
 * int is 0 or an errno. */
#ifndef PEER_CMD_TARGET_H
#define PEER_CMD_TARGET_H

#include <limits.h>
#include <stdbool.h>

struct target {
	int fd;
	bool replaces, unnamed;
	char path[PATH_MAX];
	char temporary[PATH_MAX + 32]; /* empty for stdout, a pipe or a device */
};

/* Opens a path, or stdout for -. In a directory it creates `name`, which must
 * not exist. target_close is due in any case. */
int target_open(struct target *t, const char *path, const char *name);
/* Syncs the file, and gives it its name. */
int target_commit(struct target *t);
void target_close(struct target *t);

#endif
