/* Converts between files and content, in bounded memory. */
#ifndef DEPLOY_ARCHIVE_H
#define DEPLOY_ARCHIVE_H

#include "deploy/disk/tree.h"
#include "deploy/pure/release.h"

#define KEEP_NOTHING "/" /* a pattern that matches no path */

/* Creates a file without a name in the folder. Returns NULL on failure. */
FILE *archive_temporary(const char *folder);
/* Writes a file or folder as content. */
bool archive_pack(const char *root, bool outside_links, FILE *out,
		  struct sum *sum);
/* Copies the rest of `in`, and checks that it is exactly this content. */
bool archive_copy(FILE *in, FILE *out, const struct sum *expected);
/* Creates `root` from content. No other user may have access to its parent. */
bool archive_unpack(FILE *in, const char *root, bool outside_links);
/* Hashes the names, bytes, modes and owners of a tree. With patterns in `keep`,
 * it omits their paths. It then also omits the folders that have no other
 * files, unless `keep` begins with a space. */
bool archive_fingerprint(const char *root, const char *keep, struct sum *sum);
/* Does the same, but omits what programs have written into the folder: only the
 * files of a release have a time in whole seconds. */
bool archive_fingerprint_released(const char *root, const char *keep,
				  struct sum *sum);
/* Returns whether the tree has this fingerprint. */
bool archive_matches(const char *root, const char *keep,
		     const struct sum *fingerprint);
/* Marks each file with a hash of its path and bytes, where the file system has
 * extended attributes. */
void archive_mark(const char *root);
/* Deletes the files that still match their marks, and empty folders. */
void archive_remove_marked(const char *root);

#endif
