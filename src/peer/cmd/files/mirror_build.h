/* Writes the directory tree that a folder's index describes, with hard links to
 * the unchanged files of the installed version. The same walk resumes a build,
 * and repairs a version. It follows no symbolic link. */
#ifndef PEER_CMD_MIRROR_BUILD_H
#define PEER_CMD_MIRROR_BUILD_H

#include "peer/cmd/files/meter.h"
#include "wire/mirror_index.h"

/* Reserved names in the directory that holds a folder's versions. */
/* A temporary file or link, before it is renamed into place. */
#define MIRROR_INCOMING "incoming"
/* The directory of an unfinished build, which any later version continues. */
#define MIRROR_DRAFT "draft"

struct mirror_build {
	struct file_call *call;
	/* The index to build; it must have passed mirror_validate_entries. */
	struct mirror_index index;
	int versions; /* file descriptor of the directory with all versions */
	/* Directory names of the installed version ("" if none) and the new
	 * one. */
	const char *old, *new;
	/* The mode that new files really get; 0 until probed. */
	unsigned file_mode;

	/* The daemon's error after a failed build. If it is VALUE_OK, the
	 * failure was local, and errno is set. */
	struct value_result result;
	struct buf path; /* path of the current entry, with a leading slash */
	struct buf why;  /* explains a failure; empty if errno is enough */
};

/* Builds the new version, if it fits the disk. The caller syncs it. */
bool mirror_build(struct mirror_build *b);

#endif
