/* Finds out who is in the network. A census is the seeds' member list, plus the
 * known machines that are absent from it (docs/machines.md).
 *
 * watch.c reads the list from all seeds, with one thread each, and merges their
 * answers under watch.mu. snapshot.c runs such a watch until it has one list.
 * census.c compares that list with the known machines. Depending on the depth,
 * a pool of threads then probes the missing machines, and follows the members'
 * links to find others. last_heard.c asks since when the absent ones are
 * silent. selection.c applies --tag and --machine, and reserved_names.c checks
 * a member's right to its name.
 *
 * A probe that is cut short is no verdict. Its machine is listed as if the
 * probe had failed, but marked `unverified`, so that a round dials it.
 *
 * If too few seeds answer, the list's `doubt` says so. After an error the list
 * is empty. census_take blocks, so its caller must hold no lock. */
#ifndef ROSTER_CENSUS_H
#define ROSTER_CENSUS_H

#include "engine/roster/snapshot.h"
#include "wire/record.h"

/* How thorough a census is. Each level includes the one before. */
enum census_depth {
	/* Only compare the known machines' names with the seeds' list. */
	CENSUS_LISTED,
	/* Also probe the missing machines at their last address. If the list
	 * may be incomplete, follow each member's links to find others; this
	 * works without any seed. */
	CENSUS_SEARCH,
	/* Also probe the listed machines, in case only a pipeline runs under
	 * the name and the daemon is down. Only this level, which is that of
	 * `members --all`, reports versions and last contacts. */
	CENSUS_VERIFY,
	/* Verify a single machine, without following links. Its probe gets the
	 * full dial timeout, unless the seeds are certain that it is absent. */
	CENSUS_SINGLE
};

/* Fetches the member list, and appends the known machines for which no daemon
 * is running, sorted by name. `machines` has the encoded records of the known
 * machines. Returns the errors of snapshot_take, or ERR_FULL if there are too
 * many addresses to probe. */
[[nodiscard]] enum err census_take(struct snapshot *out,
				   const struct snapshot_options *o,
				   struct bytes machines,
				   enum census_depth depth);
/* Returns when a probe is cut short, or 0 for never (R31). Its nominal timeout
 * ends at `due_ms`, and the asker's own distance adds `own_ms` to a dial.
 * `unlisted`: a certain list from the seeds lacks the machine. It is pure. */
int64_t census_probe_limit_ms(const struct snapshot_options *o,
			      enum census_depth depth, bool unlisted,
			      int64_t due_ms, int64_t own_ms);
/* Appends the member's name (or else its address) to a comma-separated list
 * that begins with `label`, and increments *count. After ten names, the list
 * ends with "and more". */
void census_append_member_name(struct buf *names, size_t *count,
			       const char *label,
			       const struct member_record *m);
/* Formats the output of --members. The list goes into *lines, and any remark
 * for stderr into *notice. */
void census_print(struct snapshot list, bool all, bool json, struct buf *lines,
		  struct buf *notice);

#endif
