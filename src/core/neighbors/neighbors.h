/* The table of neighbors, and what all of the core knows about this peer.
 *
 * Everything happens inside of one node_step: a struct step is that call, with
 * the state of each module. A module sees its own state and that of this one;
 * how they depend on each other is decided in node.c alone. Pure.
 */
#ifndef CORE_NEIGHBORS_H
#define CORE_NEIGHBORS_H

#include "base/rng.h"
#include "core/node.h"

#define NEVER_MS INT64_MAX

struct membership; /* who is a neighbor */
struct gossip;     /* what they are told */
struct exchange;   /* of values */

struct step;

/* Who hears of the links: node.c fills it in. */
struct listener {
	void (*up)(struct step *s, uint8_t slot);
	void (*down)(struct step *s, uint8_t slot);
	/* A neighbor may come back: with its store, or after a restart. */
	void (*lost)(struct step *s, bool has_store);
	void (*pinged)(struct step *s, uint8_t slot);
	/* For how many active runs is the link needed? */
	unsigned (*load)(const struct step *s, uint8_t slot);
};

struct step {
	struct neighbors *n;
	struct membership *m;
	struct gossip *g;
	struct exchange *x; /* NULL: it holds no values */
	const struct listener *tell;
	int64_t now;
	struct effects *out;
};

struct link_state {
	bool up;
	struct neighbor info;
	struct addr via;     /* whose redirect led here; none: a seed's list */
	struct addr from;    /* where it connected from, or was dialed */
	int64_t ping_ms;     /* last Liveliness sent */
	uint64_t ping_nonce; /* unanswered if pinging */
	bool pinging, checking;
	bool listing;    /* it was asked for a Peer List */
	bool no_history; /* it wants nothing that was said before it came */
	bool sends_only; /* the same, for the life of the link */
	bool ages;       /* both ends send and read `ages` */
	bool standby;    /* see struct node_options */
	bool transient;  /* likewise */
	bool require_signed;
	bool values;         /* both ends hold values */
	bool ids;            /* and compare them by Get Ids */
	uint8_t keeper_hops; /* of such a peer, as it last said */
};

struct neighbors {
	const struct config *config;
	struct identity self;
	struct identity run; /* after EV_MOVE: the name of its messages */
	bool learn_address, stopped, standby, transient;
	struct rng rng;
	uint64_t nonces;
	struct link_state links[LINK_SLOTS];
	link_set up; /* as links[].up says */
	struct node_stats stats;
};

static inline const struct identity *own_run(const struct neighbors *n)
{
	return n->run.incarnation != 0 ? &n->run : &n->self;
}

static inline link_set link_bit(uint8_t slot)
{
	return (link_set)(slot < LINK_SLOTS ? 1u << slot : 0);
}

link_set links_up(const struct neighbors *n);
/* The neighbors that keep messages. */
link_set links_keepers(const struct neighbors *n);
/* Those whose acknowledgement counts (R23): the keepers that accept this peer's
 * messages. A transient peer without any may rely on transient neighbors that
 * are near a keeper. */
link_set links_witnesses(const struct neighbors *n);
/* The distance to a keeper, other than over that link; 0: none is near. */
uint8_t links_keeper_hops(const struct neighbors *n, uint8_t except);
unsigned links_count(const struct neighbors *n);
unsigned links_dialed(const struct neighbors *n);
uint8_t links_by_addr(const struct neighbors *n, const struct addr *a);
bool links_host_full(const struct neighbors *n, const struct addr *a);
/* The same for a peer that is known to be a standby, or not. */
bool links_kind_full(const struct neighbors *n, const struct addr *a,
		     bool standby);
/* A new link in a free slot, or LINK_NONE. key, via: may be NULL. */
uint8_t link_add(struct step *s, const struct identity *id, const char *key,
		 bool dialed, uint64_t neighbors, const struct addr *via);
/* Frees the slot, tells the shell and the other subjects. */
void link_remove(struct step *s, uint8_t slot, enum unlink_cause cause,
		 enum bye_reason bye);
/* Sends a Liveliness; its answer proves that what was queued before came. */
void link_ping(struct step *s, uint8_t slot);
/* Up to `want` random neighbors but `except`, in the effects' memory; returns
 * how many. */
size_t links_sample(struct step *s, const struct addr *except, size_t want,
		    struct addr_list *out);
/* An EF_SAY to these links, to be filled in; never NULL. */
struct message *say(struct step *s, link_set to, enum message_type type);

#endif
