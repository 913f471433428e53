/* Decides from the seeds' answers why a peer cannot join. Pure. */
#ifndef CORE_JOIN_VERDICT_H
#define CORE_JOIN_VERDICT_H

#include "wire/message.h"

/* The result of registering with one seed. Higher values are more informative,
 * and take precedence when the seeds differ. */
enum join_verdict {
	JOIN_PENDING,
	JOIN_NO_ANSWER,
	/* The seed closed the connection, as it does if it has a network key
	 * and the peer has none. */
	JOIN_HUNG_UP,
	JOIN_OTHER_KEY,
	JOIN_OTHER_NETWORK,
	JOIN_UNREACHABLE, /* the seed cannot call the peer back */
	JOIN_LISTED,
	/* The peer listens on loopback, so other machines cannot reach it, even
	 * if the seed lists it. */
	JOIN_LOOPBACK
};

/* Classifies a seed's answer to the Register of a peer at `own`. `list` is read
 * only if e is ERR_OK. will_relay means that the peer switches to a relayed
 * address if the seeds cannot reach it. */
enum join_verdict join_judge(enum err e, const struct msg_peer_list *list,
			     const struct addr *own, bool will_relay);
/* Returns the index of the most informative of the n seeds' verdicts. Returns n
 * if it is too early to say, because a pending seed may still list the peer. */
size_t join_decisive_seed(const enum join_verdict *v, size_t n);
/* Returns whether to report the verdict to the user. Each is reported once;
 * `told` has a bit for those that were. Success is reported only after a
 * failure, and a failure other than JOIN_LOOPBACK only if the peer has no
 * neighbors (`alone`). */
bool join_is_news(enum join_verdict v, unsigned told, bool alone);

#endif
