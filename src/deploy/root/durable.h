/* Replaces a file so that a crash or a power loss leaves the old or the new. */
#ifndef DEPLOY_DURABLE_H
#define DEPLOY_DURABLE_H

#include "deploy/pure/text.h"
#include "io/os/files.h"

#define DURABLE_SUFFIX ".new" /* of the temporary file */

/* Renames a file that is on the disk, and syncs the folder. */
bool durable_rename(const char *from, const char *to);
/* Writes a file in a trusted folder. The path is absolute. */
bool durable_write(const char *path, const struct buf *text,
		   struct rights rights);
/* Replaces an existing file, or that behind a link, and keeps its rights. */
bool durable_replace(const char *path, const struct buf *text);
/* Completes a durable_replace that was killed after its rename. */
bool durable_sync(const char *path);
/* Checks, without a change, that durable_replace is permitted. */
bool durable_can_replace(const char *path);

#endif
