/* The seeds through which this process reaches relayed members, which of them
 * have failed lately, and the members that it reaches without one (R28). Any
 * thread; relays.mu is a leaf. */
#ifndef IO_RELAYS_H
#define IO_RELAYS_H

#include "config/config.h"
#include "io/os/thread.h"

#define RELAY_SEEDS_MAX (CONFIG_SEEDS_MAX + 1)
#define LAN_ROUTES_MAX 16

struct relay_seed {
	struct config_seed seed;
	bool own;         /* it runs in this process */
	int64_t avoid_ms; /* it is tried last until then */
	int64_t rtt_ms;   /* at its last answer */
};

/* Where relayed members listen in this machine's LAN; the latest first. */
struct lan_routes {
	struct lan_route {
		struct addr member, local;
	} v[LAN_ROUTES_MAX];
	size_t n;
};

struct relays {
	struct mutex mu;
	struct addr home; /* what this machine's name yields, with port 0 */
	size_t n;
	struct relay_seed v[RELAY_SEEDS_MAX];
	struct lan_routes lan;
};

/* Replaces the seeds. own: where a seed in this process listens, or NULL. Does
 * nothing if r is NULL. */
void relays_configure(struct relays *r, const struct config *c,
		      const struct addr *own);
/* Copies the seeds in the order in which to try them. Returns how many. */
size_t relays_order(struct relays *r, struct relay_seed out[RELAY_SEEDS_MAX]);
/* Returns whether this is the relayed address for this machine's name. */
bool relays_is_home(struct relays *r, const struct addr *a);
/* Records the round trip to a seed, or with -1 that it has not answered. */
void relays_note(struct relays *r, const struct config_seed *seed,
		 int64_t rtt_ms);
/* Adds or replaces a member's route. From here on, r may be NULL. */
void relays_note_lan(struct relays *r, struct lan_route route);
struct lan_routes relays_lan(struct relays *r);

#endif
