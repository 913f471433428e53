/* Whether a pipeline or library handle is a client of the local daemon or a
 * member of the network. peer(1) states the conditions. Pure. */
#ifndef CLIENT_ROLE_H
#define CLIENT_ROLE_H

#include <stdbool.h>
#include <stdint.h>

enum role {
	ROLE_STARTING,
	ROLE_CLIENT,
	ROLE_MEMBER,
	ROLE_WAITING, /* for a daemon */
	ROLE_CUT_OFF, /* the same, for longer than --wait */
	ROLE_REFUSED,
	ROLE_LIMITED /* it only reads values, through the socket for readers */
};

/* The suitability of a local daemon, from worst to best. */
enum daemon_offer {
	OFFER_NONE,    /* none answers */
	OFFER_UNFIT,   /* no permission, another network, or less security */
	OFFER_PARTIAL, /* it would ignore a setting of the program */
	OFFER_FULL
};

struct situation {
	bool pinned; /* its options ask for a member */
	bool can_join;
	enum daemon_offer offer;
	bool handed_over; /* the daemon holds all that this member holds */
	bool grace_over;  /* the daemon has had time to restart */
	bool wait_over;
	bool may_read; /* the socket for readers admits it, and that suffices */
};

enum role role_next(enum role now, const struct situation *s);
/* Returns how long a member waits for a daemon's acknowledgement. The rest of
 * the timeout is left for a standby's. */
int64_t role_grace_ms(int64_t timeout_ms);

#endif
