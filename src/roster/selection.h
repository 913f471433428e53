/* The members that --tag and --machine select. Pure. */
#ifndef ROSTER_SELECTION_H
#define ROSTER_SELECTION_H

#include "roster/snapshot.h"

/* Two lists with commas. An empty one restricts nothing. */
struct selection {
	const char *tags;  /* a member needs all of these */
	const char *names; /* and one of these */
};

/* Returns whether a list with commas has the item of n bytes. */
bool list_has(const char *list, const char *item, size_t n);
bool selection_is_given(struct selection s);
bool selection_has(struct selection s, const struct member_record *m);
/* Returns whether each name is that of a selected member or machine, and
 * otherwise appends the reason to *why. */
bool selection_check(struct selection s, const struct snapshot *list,
		     struct buf *why);
/* Does the same, and removes from the list whatever is not selected. */
bool selection_apply(struct selection s, struct snapshot *list,
		     struct buf *why);

#endif
