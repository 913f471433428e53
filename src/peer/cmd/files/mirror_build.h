/* Writes the tree of an index, with hard links to the unchanged files of the
 * installed version. The same walk resumes a build, and repairs a version. It
 * follows no link. */
#ifndef PEER_CMD_MIRROR_BUILD_H
#define PEER_CMD_MIRROR_BUILD_H

#include "peer/cmd/files/meter.h"
#include "wire/mirror_index.h"

/* Names beside the versions. */
#define MIRROR_INCOMING "incoming" /* a temporary file or link */
#define MIRROR_DRAFT "draft"       /* unfinished; any version continues it */

struct mirror_build {
	struct file_call *call;
	struct mirror_index index; /* must be valid */
	int versions;              /* the folder that has them */
	const char *old, *new;     /* their names; `old` may be empty */
	unsigned file_mode;        /* of a new file there; 0 until needed */

	/* After a failure, either `result` is the daemon's, or errno is set. */
	struct value_result result;
	struct buf path; /* of the entry, with a leading slash */
	struct buf why;  /* empty if errno says it all */
};

/* Builds the new version, if it fits the disk. The caller syncs it. */
bool mirror_build(struct mirror_build *b);

#endif
