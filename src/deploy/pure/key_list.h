/* Lists of machine keys, and their lines: NAME PUBLICKEY TIME, and BOX if there
 * is one. Notices and the file of known machines consist of them. */
#ifndef DEPLOY_KEY_LIST_H
#define DEPLOY_KEY_LIST_H

#include "deploy/pure/machine_key.h"

#define KEY_LIST_MAX 30000 /* lines of one kind in a file */
#define NO_PUBLIC_KEY "-"

struct key_entry {
	char name[ABOUT_NAME_MAX + 1];
	char key[PUBLIC_KEY_TEXT + 1];
	uint64_t time; /* when it was first seen; of an exclusion, its serial */
	char box[BOX_TEXT + 1];
};

struct key_list {
	struct key_entry *at;
	size_t count;
};

/* Appends a copy of an entry that is not in the list, and returns the copy. */
struct key_entry *key_list_add(struct key_list *l, const struct key_entry *e);
/* Returns the last entry with this name and key, or NULL. NULL matches all. */
struct key_entry *key_list_find(const struct key_list *l, const char *name,
				const char *key);
/* Appends the lines at *text that begin with the prefix, and advances *text. */
bool key_list_parse(struct key_list *l, const char **text, const char *prefix);
/* Appends the lines of the entries, from the index `first` on. */
void key_list_format(const struct key_list *l, size_t first, const char *prefix,
		     struct buf *out);
void key_list_free(struct key_list *l);

#endif
