/* The names of the files or folders from which a target's versions were pushed.
 * Their value has lines "VERSION SOURCE", the newest first (docs/formats.md).
 * A name is no part of the release, where it would change the version. So it is
 * not signed, and only shown. Pure. */
#ifndef DEPLOY_SOURCES_H
#define DEPLOY_SOURCES_H

/* Every machine stores the value. About 40 pushes fit. */
#define SOURCES_MAX 1024

struct sources {
	char text[SOURCES_MAX + 1];
};

/* A name that is safe on a terminal. Longer names are shortened. */
struct source_name {
	char s[64];
};

/* Returns the lines `old`, which may be NULL, with a new first line. It
 * replaces that version's line, and the oldest lines that no longer fit. */
struct sources sources_add(const char *old, const char *version,
			   const char *name);
/* Returns the version's source, or an empty name. `lines` may be NULL. */
struct source_name sources_find(const char *lines, const char *version);

#endif
