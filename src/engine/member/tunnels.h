/* Tunnels: the connections that a relayed member keeps to its seeds, so that it
 * can be called (R28). Each tunnel has a thread. */
#ifndef MEMBER_TUNNELS_H
#define MEMBER_TUNNELS_H

#include "engine/member/member.h"

/* Passes EV_LINE to the node. It is called without a lock. */
typedef void on_tunnel(struct hub *h, const struct ev_line *news);
/* Gets the outcome of each attempt to open a tunnel, also without a lock. */
typedef void on_attempt(struct seeds *s, const struct config_seed *seed,
			enum err e);

enum err MUST_CHECK tunnels_start(struct tunnels **out, struct member *me,
				  on_tunnel *tell, on_attempt *note);
/* Keeps a tunnel to each configured seed if the address is relayed, and ends
 * all other tunnels. Never blocks. */
void tunnels_update(struct tunnels *r, const struct identity *self);
/* Replaces all tunnels, so that none sits out its backoff. Never blocks. */
void tunnels_restart(struct tunnels *r, const struct identity *self);
/* Waits for the first attempt to open a tunnel to that seed, so that the seed
 * can verify a Register. */
void tunnels_await(struct tunnels *r, const struct config_seed *seed);
/* Returns the number of open tunnels. From here on, r may be NULL. */
size_t tunnels_open(const struct tunnels *r);
/* Copies the members that a seed sees behind the same router, which may include
 * this one; while no tunnel is open, the last known ones. Returns how many. */
size_t tunnels_lan(struct tunnels *r, struct addr out[LAN_MAX]);
void tunnels_stop(struct tunnels *r);
/* Waits for the threads, after tunnels_stop. */
void tunnels_join(struct tunnels *r);
void tunnels_free(struct tunnels *r);

#endif
