/* The entries of content: "TYPE MODE SIZE PATH", a NUL, and SIZE bytes. They
 * are sorted depth first, and the first path is ".". */
#ifndef DEPLOY_ENTRY_H
#define DEPLOY_ENTRY_H

#include "deploy/pure/text.h"

#define ENTRY_PATH_MAX 1024 /* with its NUL; also for the text of a link */
#define ENTRY_HEADER_MAX (ENTRY_PATH_MAX + 32)
#define ENTRY_DEPTH_MAX 64
#define ENTRY_MODE_MASK 0755
#define CONTENT_MAX (UINT64_C(8) << 30)

struct entry {
	char type; /* 'd', 'f' or 'l'; 0 before the first entry */
	unsigned mode;
	uint64_t size;
	char path[ENTRY_PATH_MAX];
};

/* Replaces *e by the entry that follows it. Its parent must be an earlier
 * folder, so that no path leads through a link or occurs twice. */
bool entry_next(struct entry *e, const char *header);
/* Checks that a link at this path stays inside the content. */
bool entry_check_link(const char *path, const char *link);

/* Returns whether no component of the path is empty, "." or "..". */
bool path_is_plain(const char *path);
/* Returns whether the paths are equal, or one lies inside the other. */
bool paths_overlap(const char *a, const char *b);

#endif
