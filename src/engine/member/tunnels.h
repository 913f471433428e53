/* A member that cannot be dialed directly keeps a connection, a tunnel, to each
 * seed (R28). The seed announces each caller through it with a Ring frame, and
 * the member accepts by opening another connection to the seed. Each tunnel has
 * a thread. */
#ifndef MEMBER_TUNNELS_H
#define MEMBER_TUNNELS_H

#include "engine/member/member.h"

/* A callback that tells the node about a change of a tunnel (EV_LINE). It runs
 * without any lock held. */
typedef void on_tunnel(struct hub *h, const struct ev_line *news);
/* A callback that gets the result of each attempt to open a tunnel. It runs
 * without any lock held. */
typedef void on_attempt(struct seeds *s, const struct config_seed *seed,
			enum err e);
/* A callback that copies the member's neighbors, and returns their number. It
 * runs without any lock held. */
typedef size_t link_lister(struct hub *h, struct neighbor out[LINK_SLOTS]);

[[nodiscard]] enum err tunnels_start(struct tunnels **out, struct member *me,
				     on_tunnel *tell, on_attempt *note,
				     link_lister *list_links);
/* Keeps a tunnel to each configured seed if the address is relayed, and ends
 * all other tunnels. Never blocks. */
void tunnels_update(struct tunnels *r, const struct identity *self);
/* Replaces all tunnels with new ones, so that failed tunnels reconnect at once
 * instead of after their backoff. Never blocks. */
void tunnels_restart(struct tunnels *r, const struct identity *self);
/* Waits until the first attempt to open a tunnel to the seed has ended. The
 * seed needs the tunnel to verify this member's registration. */
void tunnels_await(struct tunnels *r, const struct config_seed *seed);
/* Returns the number of open tunnels, or 0 if `r` is NULL. */
size_t tunnels_open_count(const struct tunnels *r);
/* Copies the addresses of the members that a seed sees behind this member's
 * router, possibly including its own, and returns their number. While no tunnel
 * is open, the last known addresses are used. */
size_t tunnels_get_lan_members(struct tunnels *r, struct addr out[LAN_MAX]);
/* Tells the tunnels' threads to end. Like tunnels_join and tunnels_free, it
 * accepts NULL. */
void tunnels_stop(struct tunnels *r);
/* Waits for the tunnels' threads to end. Call tunnels_stop first. */
void tunnels_join(struct tunnels *r);
void tunnels_free(struct tunnels *r);

#endif
