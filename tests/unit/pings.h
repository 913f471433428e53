/* Neighbors that answer pings after a given time. */
#ifndef PINGS_H
#define PINGS_H

#include "node_fixture.h"

#define QUEUED_MS 500 /* the round trip of a ping on a busy line */

/* Returns whether a frame of that type is said within that time. */
static inline bool says_with_pings(struct fixture *f, enum message_type type,
				   int64_t ms, int64_t rtt_ms)
{
	for (int64_t end_ms = f->now + ms; f->now < end_ms;) {
		f->now++;
		hear_all_links(f);
		if (node_deadline_ms(f->node) <= f->now)
			step_kind(f, EV_TICK);
		for (uint8_t i = 0; i < LINK_SLOTS && !said(f, type); i++) {
			const struct link_state *l = &f->node->n.links[i];
			struct message m = { .type = MSG_LIVELINESS_REPLY,
					     .liveliness_reply = {
						     .nonce = l->ping_nonce,
						     .neighbors = 8 } };

			if (l->up && l->pinging &&
			    f->now >= l->ping_ms + rtt_ms)
				hear(f, i, &m);
		}
		if (said(f, type) != NULL)
			return true;
	}
	return false;
}

#endif
