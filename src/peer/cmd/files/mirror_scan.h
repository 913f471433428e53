/* Reads a whole folder, and makes its index. */
#ifndef PEER_CMD_MIRROR_SCAN_H
#define PEER_CMD_MIRROR_SCAN_H

#include "peer/cmd/files/meter.h"

/* A file that is too large for the index. */
struct mirror_part {
	char *key, *path;
	struct file_ref ref;
	struct digest stamp;                              /* of its metadata */
	enum { PART_NEW, PART_CHANGED, PART_SAME } state; /* for the caller */
};

struct mirror_source {
	int index; /* a descriptor with its bytes */
	struct file_ref ref;
	struct mirror_part *parts;
	size_t part_count, files;
	uint64_t size; /* of the index and all parts */
};

/* Gives the folder as it was at the call. If a change prevents that, it gives
 * a later state, for which it may scan again. It warns of any change.
 * key: of the index. mirror_source_free is due in any case. */
struct value_result mirror_scan(const char *folder, const char *key,
				struct mirror_source *out);
void mirror_source_free(struct mirror_source *s);
/* Sets ref->id from the first ref->size bytes of a file, or sets errno. The
 * pass may be NULL. */
bool mirror_identify(int fd, struct file_ref *ref, struct meter_pass *pass);
/* Returns a failure that names the path, or its end if it is long. */
struct value_result mirror_failure(enum value_status status, const char *lead,
				   const char *path, const char *why);

#endif
