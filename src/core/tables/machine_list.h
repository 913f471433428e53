/* The machines that a seed has listed, whether or not they still run (R25).
 *
 * A record's `about` is the machine's name, with the tag MACHINE_SIGNS if it
 * signs. No two records have the same name or address. Pure.
 */
#ifndef CORE_MACHINE_LIST_H
#define CORE_MACHINE_LIST_H

#include "wire/message.h"

#define MACHINE_SIGNS "sign=yes"

struct machine_list {
	struct member_record v[MACHINES_MAX]; /* the oldest first */
	size_t n;
	uint64_t changes;
};

/* Adds a machine that has just registered. It replaces those with its name or
 * address; in a full list, the oldest. */
void machine_list_put(struct machine_list *l, const struct member_record *m);
/* Adds a machine from another list, unless it would replace one. */
void machine_list_merge(struct machine_list *l, const struct member_record *m);
/* Moves those with that name or address to another list. Returns whether there
 * was one. */
bool machine_list_move(struct machine_list *l, const char *name,
		       const struct addr *a, struct machine_list *to);
/* Returns whether one has that name or address. */
bool machine_list_has(const struct machine_list *l, const char *name,
		      const struct addr *a);

#endif
