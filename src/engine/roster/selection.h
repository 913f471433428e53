/* Pure functions that decide which members --tag and --machine select. */
#ifndef ROSTER_SELECTION_H
#define ROSTER_SELECTION_H

#include "engine/roster/snapshot.h"

/* A filter for members, as two comma-separated lists. An empty list matches
 * every member. */
struct selection {
	const char *tags;  /* A member must have all of these tags. */
	const char *names; /* A member must have one of these names. */
};

/* Returns whether a comma-separated list contains the item of n bytes. */
bool list_has(const char *list, const char *item, size_t n);
/* Returns whether `list` contains every item of `items`. Both are
 * comma-separated. */
bool list_has_all(const char *list, const char *items);
bool selection_is_given(struct selection s);
bool selection_matches_member(struct selection s,
			      const struct member_record *m);
/* Returns whether every name in the selection belongs to a member or absent
 * machine with the selected tags. If not, appends an error message to *why. */
bool selection_check(struct selection s, const struct snapshot *list,
		     struct buf *why);
/* Calls selection_check, and removes unselected entries from the list. */
bool selection_apply(struct selection s, struct snapshot *list,
		     struct buf *why);

#endif
