/* Lists, opens and removes the entries of an open folder, without following
 * links. A failure sets errno. */
#ifndef IO_TREE_ENTRIES_H
#define IO_TREE_ENTRIES_H

#include "base/buf.h"

#include <fcntl.h>

#define TREE_READ (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)

/* Opens a folder, but no link to one. */
int tree_open(int folder, const char *name);
bool tree_same_mount(int a, int b);
/* Appends a pointer to each name in the folder, and sorts them by bytes.
 * tree_list_free is due in any case, and keeps errno. */
bool tree_list(int folder, struct buf *names);
void tree_list_free(struct buf *names);
/* Returns a name of that list, or NULL after the last. */
const char *tree_name_at(const struct buf *names, size_t i);
/* Removes an entry, if it exists, with all below it. Enters no mount point.
 * After a failure, it still removes all that it can. */
bool tree_erase(int folder, const char *name);

#endif
