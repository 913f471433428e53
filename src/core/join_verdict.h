/* Decides from the seeds' answers why a peer cannot join. Pure. */
#ifndef CORE_JOIN_VERDICT_H
#define CORE_JOIN_VERDICT_H

#include "wire/message.h"

/* The result of registering. A later value tells the user more. */
enum join_verdict {
	JOIN_PENDING,
	JOIN_NO_ANSWER,
	JOIN_HUNG_UP, /* as a seed with a key does to a peer without one */
	JOIN_OTHER_KEY,
	JOIN_OTHER_NETWORK,
	JOIN_UNREACHABLE, /* the seed cannot call the peer back */
	JOIN_LISTED,
	JOIN_LOOPBACK /* listed or not, other machines cannot reach the peer */
};

/* Judges one Register of a peer at `own`. The list is read only after ERR_OK.
 * will_relay: a peer that is not reached gets a relayed address by itself. */
enum join_verdict join_judge(enum err e, const struct msg_peer_list *list,
			     const struct addr *own, bool will_relay);
/* Returns the index of the seed whose verdict stands for all n, or n while a
 * seed that is still to answer may list the peer. */
size_t join_decisive_seed(const enum join_verdict *v, size_t n);
/* Returns whether to tell the user a verdict: a failure unless the peer has
 * neighbors, a success after a failure, and each only once. `told` has a bit
 * for each verdict that was told. */
bool join_is_news(enum join_verdict v, unsigned told, bool alone);

#endif
