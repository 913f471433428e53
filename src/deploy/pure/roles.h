/* Decides which machines of a notice are edges, and so get their own key
 * instead of the network key.
 *
 * A name is an edge's once a notice, the MAC of its report, or its address in
 * the member list says so. Each notice marks all such names, even those that it
 * excludes or leaves out, so only an explicit order makes an edge a full
 * member.
 *
 * A stolen full member can forge reports and addresses, to cut the servers off.
 * So a report from after --since does not demote a machine that was a full
 * member then, and an address does so only after an objection. */
#ifndef DEPLOY_ROLES_H
#define DEPLOY_ROLES_H

#include "deploy/pure/survey.h"

/* Both lists have comma-separated names, and may be NULL. */
struct role_order {
	const char *edges; /* the full members that become edges */
	const char *full;  /* get the network key, whatever they were */
};

/* Sets `edge` in all entries of the draft `n`, and adds a mark for each edge
 * that has none. Fails if o->full has an unknown name. */
bool roles_assign(const struct key_survey *s, const struct role_order *o,
		  uint64_t since_ms, struct key_notice *n);
/* Appends a line for each full member that `n` makes an edge without an
 * order. */
void roles_list_demotions(const struct key_survey *s,
			  const struct role_order *o, uint64_t since_ms,
			  const struct key_notice *n, struct buf *doubts);
/* Returns why the machine would not work with an edge's key, as the predicate
 * of a sentence, or NULL. */
const char *roles_obstacle(const struct key_survey *s, const char *name);
/* After a change of its role, a seed may list one run under both addresses for
 * some seconds, which is no duplicate name. Merges such members of a list that
 * is sorted by name, and returns the new count. */
size_t roles_merge_addresses(struct machine *sorted, size_t count);

#endif
