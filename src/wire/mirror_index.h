/* The index of a mirrored folder: a file that describes one version of the
 * folder (docs/formats.md). It holds all names, and the content of small files.
 * Each larger file is called a part, and is listed by its size and digest.
 * Pure. */
#ifndef WIRE_MIRROR_INDEX_H
#define WIRE_MIRROR_INDEX_H

#include "wire/file_ref.h"

/* The key of a large file in a mirrored folder is the folder's key, this text,
 * and a generated name. */
#define MIRROR_PARTS "/@part/"
#define MIRROR_HINT_MAX 24
#define MIRROR_HASH_HEX 16

#define MIRROR_HEAD_MAX 128
/* The largest list of parts, in bytes. That is enough for over 200,000
 * parts. */
#define MIRROR_LIST_MAX (16 << 20)
#define MIRROR_INDEX_MAX (UINT64_C(1) << 30)
/* The most files and folders in one index. */
#define MIRROR_ENTRIES_MAX 1000000
/* The deepest nesting of folders, counting the root. */
#define MIRROR_DEPTH_MAX 100
#define MIRROR_NAME_MAX 255
/* The longest path below the mirrored folder, in bytes. */
#define MIRROR_PATH_MAX 3072

enum {
	MIRROR_FOLDER = 'd',
	MIRROR_END = 'e',
	MIRROR_SMALL = 'f',
	MIRROR_PART = 'p'
};

struct mirror_entry {
	char type;
	const char *name;
	const uint8_t *data; /* the content of a MIRROR_SMALL file */
	/* The size and digest of a MIRROR_PART file. MIRROR_SMALL sets only the
	 * size. */
	struct file_ref ref;
};

/* An iterator over an index: the unread bytes of its two sections. */
struct mirror_index {
	struct bytes parts, entries;
};

/* --- writing an index: the header, and then the entries --- */

void mirror_add_entry(struct buf *parts, struct buf *entries,
		      const struct mirror_entry *e);
/* Appends the header and the list of parts. Sets b->failed if the list exceeds
 * MIRROR_LIST_MAX. */
void mirror_add_head(struct buf *b, struct bytes parts);

/* --- reading an index --- */

bool mirror_has_magic(struct bytes start);
/* Returns where the entries begin, or 0 if `start` does not begin an index. The
 * first MIRROR_HEAD_MAX bytes are enough. */
size_t mirror_entries_offset(struct bytes start);
/* Verifies the header and the list of parts, and initializes the iterator *x.
 * Returns false if `all` is not an index. */
bool mirror_open(struct bytes all, struct mirror_index *x);
bool mirror_next_part(struct bytes *parts, struct file_ref *out);
/* Reads the next entry into *e. Returns false at the end, and for an unknown or
 * malformed entry. */
bool mirror_next_entry(struct mirror_index *x, struct mirror_entry *e);
/* Returns NULL if the entries form one tree of plain, distinct file names
 * within the limits. Otherwise returns an error message, and sets *name to the
 * bad entry's name or "". */
const char *mirror_validate_entries(struct mirror_index x, const char **name);

/* If the key has the form FOLDER/@part/..., which names a large file of a
 * mirrored folder, returns the length of FOLDER. Otherwise returns 0. */
size_t mirror_folder_key_length(struct plain_text key);

#endif
