/* The members that --tag and --machine select. Pure. */
#ifndef ROSTER_SELECTION_H
#define ROSTER_SELECTION_H

#include "engine/roster/snapshot.h"

/* Two comma-separated lists. An empty one restricts nothing. */
struct selection {
	const char *tags;  /* a member needs all of these */
	const char *names; /* and one of these */
};

/* Returns whether a comma-separated list contains the item of n bytes. */
bool list_has(const char *list, const char *item, size_t n);
/* Returns whether it contains every item of another such list. */
bool list_has_all(const char *list, const char *items);
bool selection_is_given(struct selection s);
bool selection_has(struct selection s, const struct member_record *m);
/* Returns whether each name is that of a selected member or machine, and
 * otherwise appends the reason to *why. */
bool selection_check(struct selection s, const struct snapshot *list,
		     struct buf *why);
/* Calls selection_check, and removes unselected entries from the list. */
bool selection_apply(struct selection s, struct snapshot *list,
		     struct buf *why);

#endif
