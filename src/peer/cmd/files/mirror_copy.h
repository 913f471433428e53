/* Copies a large file of a mirrored folder from the daemon's store to the
 * destination. An unfinished copy is named after its content's ID, so any
 * version with that file can resume it. */
#ifndef PEER_CMD_MIRROR_COPY_H
#define PEER_CMD_MIRROR_COPY_H

#include "peer/cmd/files/meter.h"

#define MIRROR_COPIES "copies" /* the directory for unfinished copies */
#define MIRROR_FILE_MODE 0444

/* Copies `size` bytes from the file descriptor `content` to `name` in the
 * directory `copies`, and syncs them. Resumes an earlier copy. Returns false
 * and sets errno on failure. */
bool mirror_copy(int copies, const char *name, int content, uint64_t size,
		 struct meter_pass pass);
/* Deletes the unfinished copies whose IDs are not in the list `parts`. Returns
 * the total size of those that remain. */
uint64_t mirror_prune_copies(int versions, struct bytes parts);

#endif
