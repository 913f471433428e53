/* Follows the members for [hooks] member_join and member_death, as long as one
 * of them is set. Main thread. */
#ifndef HOOKS_MEMBERS_H
#define HOOKS_MEMBERS_H

#include "core/consumer/member_view.h"
#include "engine/hooks/hooks.h"

struct member_hooks {
	struct member *me;
	struct hooks *hooks; /* or NULL */
	struct watch *watch; /* NULL: neither hook is set */
	bool failed;
	int64_t compare_ms; /* when the view is next compared with the list */

	struct mutex mu; /* view.mu, for the rest */
	struct addr self;
	bool resumes; /* events pass through the view */
	bool compared;
	struct member_view view; /* includes the events that are queued */
};

void member_hooks_init(struct member_hooks *m, struct member *me,
		       struct hooks *hooks);
/* Starts, stops or adjusts the watch to suit the peer's configuration. Returns
 * the milliseconds until it is to be called again; -1: there is no need. */
int member_hooks_update(struct member_hooks *m);
void member_hooks_end(struct member_hooks *m);

#endif
