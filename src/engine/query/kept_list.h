/* A cache of the last member list that this process has fetched, so that not
 * every round of a wait has to ask the seeds. A daemon shares it among its
 * clients. These functions are thread-safe. */
#ifndef QUERY_KEPT_LIST_H
#define QUERY_KEPT_LIST_H

#include "engine/roster/snapshot.h"

/* Caches a copy of the list, unless the fetch of the cached one began after
 * `begun_ms`. Lists for --all (`all`) are cached separately. */
void kept_list_put(bool all, const struct snapshot *list, int64_t begun_ms);
/* Copies the cached member list to *out. Returns false if there is none, or no
 * memory. */
bool kept_list_get(bool all, struct snapshot *out);
/* Looks up a name in the cached list (not the one for --all). Returns false if
 * that list's fetch began before `since_ms`, if it may be incomplete, or unless
 * exactly one member has the name. */
bool kept_list_find(const char *name, int64_t since_ms,
		    struct member_record *out);
/* Appends a struct member_record for each member that has dropped out of a
 * cached list, up to the latest 1,024. */
void kept_list_get_departed(struct buf *records);

#endif
