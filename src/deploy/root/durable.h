/* Replaces files atomically: a crash or a power loss leaves either the old or
 * the new content. */
#ifndef DEPLOY_DURABLE_H
#define DEPLOY_DURABLE_H

#include "deploy/pure/text.h"
#include "io/os/files.h"

#define DURABLE_SUFFIX ".new" /* appended to the temporary file's name */

/* Renames a file that is already synced, and syncs the destination's folder. */
bool durable_rename(const char *from, const char *to);
/* Writes a file atomically and durably. The path must be absolute, and in a
 * folder that no other user can change. */
bool durable_write(const char *path, const struct buf *text,
		   struct rights rights);
/* Replaces an existing file atomically, following symbolic links, and keeps its
 * owner and mode. */
bool durable_replace(const char *path, const struct buf *text);
/* Syncs the file's folder, in case a process was killed in durable_replace
 * between the rename and the sync. */
bool durable_sync(const char *path);
/* Checks, without a change, that durable_replace is permitted. */
bool durable_can_replace(const char *path);

#endif
