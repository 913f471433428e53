/* The archive format of a release's content. Each entry is the header "TYPE
 * MODE SIZE PATH", a NUL, and SIZE bytes. Entries are sorted depth first, and
 * the first path is ".". */
#ifndef DEPLOY_ENTRY_H
#define DEPLOY_ENTRY_H

#include "deploy/pure/text.h"

/* Maximum size of an entry's path or link target, including the NUL. */
#define ENTRY_PATH_MAX 1024
#define ENTRY_HEADER_MAX (ENTRY_PATH_MAX + 32)
#define ENTRY_DEPTH_MAX 64
#define ENTRY_MODE_MASK 0755
#define CONTENT_MAX (UINT64_C(8) << 30)

struct entry {
	/* 'd' folder, 'f' file, 'l' link; 0 before the first entry. */
	char type;
	unsigned mode;
	uint64_t size;
	char path[ENTRY_PATH_MAX];
};

/* Parses the next entry's header into *e, which holds the previous entry. Fails
 * unless the entries are in order and the parent is an earlier folder, so that
 * no path leads through a link or occurs twice. */
bool entry_parse_next(struct entry *e, const char *header);
/* Checks that a link at this path stays inside the content. */
bool entry_check_link(const char *path, const char *link);

/* Returns whether no component of the path is empty, "." or "..". */
bool path_is_plain(const char *path);
/* Returns whether the paths are equal, or one lies inside the other. */
bool paths_overlap(const char *a, const char *b);

#endif
