/* The machines that a seed has listed, whether or not they still run (R25).
 *
 * A record's `about` is the machine's name, with the tag MACHINE_SIGNS if it
 * signs. No two records have the same name or address.
 *
 * Any one edge shows that the network is not new (R35). So the list keeps only
 * a few edges, which leaves its room to the full members. Pure.
 */
#ifndef CORE_MACHINE_LIST_H
#define CORE_MACHINE_LIST_H

#include "wire/message.h"

#define MACHINE_SIGNS "sign=yes"
/* More than one, so that forgetting an edge leaves others. Not tuned. */
#define MACHINE_EDGES_MAX 4

struct machine_list {
	struct member_record v[MACHINES_MAX]; /* the oldest first */
	size_t n;
	uint64_t changes;
};

/* Adds a machine that has just registered, replacing any entry with its name or
 * address. A full list drops its oldest full member, and one edge too many
 * replaces the oldest edge. */
void machine_list_put(struct machine_list *l, const struct member_record *m);
/* Adds an edge that renews its registration, if the list has room for an edge,
 * or still has that name as a full member's. Otherwise nothing changes, so that
 * renewals cause no writes. */
void machine_list_renew_edge(struct machine_list *l,
			     const struct member_record *m);
/* Adds a machine, unless the list has no room for its kind, or already has its
 * name or address. */
void machine_list_merge(struct machine_list *l, const struct member_record *m);
/* Moves the machines with that name or address to the list `to`. Returns
 * whether there were any. */
bool machine_list_move(struct machine_list *l, const char *name,
		       const struct addr *a, struct machine_list *to);
/* Returns whether a machine in the list has that name or address. */
bool machine_list_has(const struct machine_list *l, const char *name,
		      const struct addr *a);

#endif
