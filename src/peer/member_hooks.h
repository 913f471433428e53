/* Follows the members for [hooks] member_join and member_death, as long as one
 * of them is set. Main thread. */
#ifndef PEER_MEMBER_HOOKS_H
#define PEER_MEMBER_HOOKS_H

#include "core/consumer/member_view.h"
#include "peer/peer.h"

struct member_hooks {
	struct peer *peer;
	struct watch *watch; /* NULL: neither hook is set */
	bool failed;
	int64_t compare_ms; /* when the view is next compared with the list */

	struct mutex mu; /* view.mu, for the rest */
	struct addr self;
	bool resumes; /* events pass through the view */
	bool compared;
	struct member_view view; /* includes the events that are queued */
};

void member_hooks_init(struct member_hooks *m, struct peer *p);
/* Starts, stops or adjusts the watch to suit the peer's configuration. Returns
 * the milliseconds until it is to be called again; -1: there is no need. */
int member_hooks_update(struct member_hooks *m);
void member_hooks_end(struct member_hooks *m);

#endif
