/* Tracks the seeds that can relay connections for this process, which of them
 * have failed lately, and the LAN addresses at which relayed members can be
 * reached directly (R28). Thread-safe; no other lock is taken under
 * relays.mu. */
#ifndef IO_RELAYS_H
#define IO_RELAYS_H

#include "config/config.h"
#include "io/os/thread.h"

#define RELAY_SEEDS_MAX (CONFIG_SEEDS_MAX + 1)
#define LAN_ROUTES_MAX 16

struct relay_seed {
	struct config_seed seed;
	bool own; /* the seed runs in this process */
	/* After a failure, the seed is tried last until this time. */
	int64_t avoid_ms;
	int64_t rtt_ms; /* round-trip time of the seed's last answer */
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
	/* The relayed address that is derived from this machine's name, with
	 * port 0. */
	struct addr home;
	size_t n;
	struct relay_seed v[RELAY_SEEDS_MAX];
	struct lan_routes lan;
};

/* Replaces the list of seeds by that of `c`. `own` is the address of a seed
 * that runs in this process, or NULL. Does nothing if `r` is NULL. */
void relays_configure(struct relays *r, const struct config *c,
		      const struct addr *own);
/* Copies the seeds in the order in which to try them. Returns how many. */
size_t relays_list_by_priority(struct relays *r,
			       struct relay_seed out[RELAY_SEEDS_MAX]);
/* Returns whether `a` is the relayed address derived from this machine's name,
 * with any port. */
bool relays_is_own_address(struct relays *r, const struct addr *a);
/* Records the round-trip time to a seed. Pass -1 if the seed has not
 * answered. */
void relays_record_rtt(struct relays *r, const struct config_seed *seed,
		       int64_t rtt_ms);
/* Adds or replaces a member's LAN address. This function and relays_lan accept
 * NULL for `r`. */
void relays_note_lan(struct relays *r, struct lan_route route);
struct lan_routes relays_lan(struct relays *r);

#endif
