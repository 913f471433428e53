/* The known machines, as a daemon's table has them (docs/machines.md). These
 * calls block. Any thread that holds no lock. */
#ifndef VALUES_MACHINES_H
#define VALUES_MACHINES_H

#include "engine/member/member.h"
#include "engine/roster/census.h"

#define MACHINES_WAIT_MS 4000

size_t machines_count(const struct member *me);
/* Appends the records of the machines, after waiting until deadline_ms for a
 * complete table. After a failure, some may be missing. */
struct value_result machines_read(const struct member *me, int64_t deadline_ms,
				  struct buf *records);
/* Takes a census, without warnings about seeds. After a failure *out is empty.
 */
struct value_result machines_census(const struct member *me,
				    enum census_depth depth,
				    struct snapshot *out);
/* Does the same with CENSUS_SEARCH, and reuses the seeds' list if it can. */
struct value_result machines_recount(const struct member *me,
				     struct snapshot_cache *cache,
				     struct snapshot *out);
/* Deletes the record of a machine, unless a live member has its name. If it is
 * `excluded`, the seeds are then asked to verify that member. The reason of a
 * success says what remains to do. */
struct value_result machines_forget(const struct member *me, const char *name,
				    bool excluded);

#endif
