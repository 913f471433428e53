/* The last census of this process, so that a wait need not take one in each
 * round. A daemon shares it among its clients. Any thread. */
#ifndef QUERY_KEPT_LIST_H
#define QUERY_KEPT_LIST_H

#include "engine/roster/snapshot.h"

/* Keeps a copy, unless the kept census began later. all: it was for --all. */
void kept_list_put(bool all, const struct snapshot *list, int64_t begun_ms);
/* Copies the kept census. Returns false if there is none. */
bool kept_list_get(bool all, struct snapshot *out);
/* Returns whether the census without --all began after that time, is beyond
 * doubt, and has exactly one member with that name. */
bool kept_list_has_one(const char *name, int64_t since_ms);
/* Appends the records of the last members that have left the lists. */
void kept_list_departed(struct buf *records);

#endif
