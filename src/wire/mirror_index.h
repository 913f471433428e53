/* The index of a mirrored folder: one file that is one version of it
 * (docs/formats.md). It holds the names and the small files. Each other file is
 * a *part*, which it names by reference. Pure. */
#ifndef WIRE_MIRROR_INDEX_H
#define WIRE_MIRROR_INDEX_H

#include "wire/file_ref.h"

#define MIRROR_PARTS                                            \
	"/@part/" /* follows the folder's key in those of parts \
		   */
#define MIRROR_HINT_MAX 24
#define MIRROR_HASH_HEX 16

#define MIRROR_HEAD_MAX 128
#define MIRROR_LIST_MAX (16 << 20) /* bytes; over 200,000 parts */
#define MIRROR_INDEX_MAX (UINT64_C(1) << 30)
#define MIRROR_ENTRIES_MAX 1000000 /* files and folders */
#define MIRROR_DEPTH_MAX 100       /* levels of folders, with the root */
#define MIRROR_NAME_MAX 255
#define MIRROR_PATH_MAX 3072 /* relative to the root */

enum {
	MIRROR_FOLDER = 'd',
	MIRROR_END = 'e',
	MIRROR_SMALL = 'f',
	MIRROR_PART = 'p'
};

struct mirror_entry {
	char type;
	const char *name;
	const uint8_t *data; /* of a small file */
	struct file_ref ref; /* of a part; of a small file, only the size */
};

/* The unread rest of an index. */
struct mirror_index {
	struct bytes parts, entries;
};

/* --- writing: an index is the head, and then the entries --- */

void mirror_add_entry(struct buf *parts, struct buf *entries,
		      const struct mirror_entry *e);
/* Fails the buffer if the list is longer than MIRROR_LIST_MAX. */
void mirror_add_head(struct buf *b, struct bytes parts);

/* --- reading --- */

bool mirror_has_magic(struct bytes start);
/* Returns where the entries begin, or 0 if `start` does not begin an index. The
 * first MIRROR_HEAD_MAX bytes are enough. */
size_t mirror_entries_at(struct bytes start);
/* Verifies the head and the list, which decide whether content is an index. */
bool mirror_open(struct bytes all, struct mirror_index *x);
bool mirror_next_part(struct bytes *parts, struct file_ref *out);
/* Returns false at the end, and for an unknown or malformed entry. */
bool mirror_next(struct mirror_index *x, struct mirror_entry *e);
/* Returns NULL if the entries form one tree of plain, distinct names within the
 * limits. Otherwise it returns the reason, and *name is the entry or "". */
const char *mirror_check(struct mirror_index x, const char **name);

/* Returns the length of the folder's key that begins the key of a part, or 0
 * for any other key. */
size_t mirror_folder_of(struct plain_text key);

#endif
