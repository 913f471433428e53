/* The last census of this process, so that a wait need not take one in each
 * round. A daemon shares it among its clients. Any thread. */
#ifndef QUERY_KEPT_LIST_H
#define QUERY_KEPT_LIST_H

#include "engine/roster/snapshot.h"

/* Keeps a copy, unless the kept census began later. all: it was for --all. */
void kept_list_put(bool all, const struct snapshot *list, int64_t begun_ms);
/* Copies the kept census. Returns false if there is none. */
bool kept_list_get(bool all, struct snapshot *out);
/* Finds the member of that name, if the census without --all began at or after
 * that time, is beyond doubt, and has exactly one. */
bool kept_list_find(const char *name, int64_t since_ms,
		    struct member_record *out);
/* Appends the records of the last members that have left the lists. */
void kept_list_departed(struct buf *records);

#endif
