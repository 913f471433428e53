/* Converts between files and content, in bounded memory. */
#ifndef DEPLOY_ARCHIVE_H
#define DEPLOY_ARCHIVE_H

#include "deploy/disk/tree.h"
#include "deploy/pure/release.h"

/* Creates a file without a name in the folder. Returns NULL on failure. */
FILE *archive_temporary(const char *folder);
/* Writes a file or folder as content. */
bool archive_pack(const char *root, bool outside_links, FILE *out,
		  struct sum *sum);
/* Copies the rest of `in`, and checks that it is exactly this content. */
bool archive_copy(FILE *in, FILE *out, const struct sum *expected);
/* Creates `root` from content. No other user may have access to its parent. */
bool archive_unpack(FILE *in, const char *root, bool outside_links);
/* Hashes the names, bytes, modes and owners of a tree. */
bool archive_fingerprint(const char *root, struct sum *sum);
/* Returns whether the tree has this fingerprint. */
bool archive_matches(const char *root, const struct sum *fingerprint);

#endif
