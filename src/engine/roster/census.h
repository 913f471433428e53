/* The member list together with the known machines that it lacks
 * (docs/machines.md). It blocks. Any thread that holds no lock. */
#ifndef ROSTER_CENSUS_H
#define ROSTER_CENSUS_H

#include "engine/roster/snapshot.h"
#include "wire/record.h"

/* How thorough a census is. Each level includes the one before. */
enum census_depth {
	CENSUS_LISTED, /* it compares names with the seeds' list */
	/* It looks for the missing machines at their last address. If the list
	 * may be incomplete, it follows the links of each member to others, and
	 * so needs no seed. */
	CENSUS_SEARCH,
	CENSUS_VERIFY, /* it also tells a pipeline from its machine's daemon */
	/* For a single machine: it follows no links, and its address has the
	 * whole dial timeout unless the seeds are certain that it is absent. */
	CENSUS_SINGLE
};

/* Takes a snapshot, and appends the machines whose name no daemon has, sorted
 * by name. machines: their records. Errors are those of snapshot_take. */
enum err MUST_CHECK census_take(struct snapshot *out,
				const struct snapshot_options *o,
				struct bytes machines, enum census_depth depth);
/* Appends the member's name, or else its address, to a list for stderr that
 * begins with the label. Increments *count. */
void census_add_member(struct buf *names, size_t *count, const char *label,
		       const struct member_record *m);
/* Formats the output of --members: its lines, and in *notice a sentence for
 * stderr, if one is needed. */
void census_print(struct snapshot list, bool all, bool json, struct buf *lines,
		  struct buf *notice);

#endif
