/* Copies a part from the daemon's store to the destination. An unfinished copy
 * is named after its content, so any version with that part continues it. */
#ifndef PEER_CMD_MIRROR_COPY_H
#define PEER_CMD_MIRROR_COPY_H

#include "peer/cmd/files/meter.h"

#define MIRROR_COPIES "copies" /* their folder, beside the versions */
#define MIRROR_FILE_MODE 0444

/* Completes and syncs the copy `name` of `size` bytes of content, or sets
 * errno. */
bool mirror_copy(int copies, const char *name, int content, uint64_t size,
		 struct meter_pass pass);
/* Removes the copies that are not in an index's list of parts, and returns the
 * bytes of the others. */
uint64_t mirror_prune_copies(int versions, struct bytes parts);

#endif
