#include "core/join_verdict.h"

enum join_verdict join_judge(enum err e, const struct msg_peer_list *list,
			     const struct addr *own, bool will_relay)
{
	if (e == ERR_KEY)
		return JOIN_OTHER_KEY;
	if (e == ERR_RESET || e == ERR_CLOSED)
		return JOIN_HUNG_UP;
	if (e == ERR_NETWORK)
		return JOIN_OTHER_NETWORK;
	if (e != ERR_OK)
		return e == ERR_STOPPED ? JOIN_PENDING : JOIN_NO_ANSWER;
	if (addr_is_loopback(own) && !addr_is_loopback(&list->you))
		return JOIN_LOOPBACK;
	if (list->reachable)
		return JOIN_LISTED;
	/* This is no failure for a relayed peer: the seed can reach it once its
	 * tunnel is open. */
	return will_relay || addr_is_relayed(own) ? JOIN_PENDING
						  : JOIN_UNREACHABLE;
}

size_t join_decisive_seed(const enum join_verdict *v, size_t n)
{
	size_t best = 0, pending = 0, unreachable = 0;

	for (size_t i = 0; i < n; i++) {
		pending += v[i] == JOIN_PENDING;
		unreachable += v[i] == JOIN_UNREACHABLE;
		if (v[i] > v[best])
			best = i;
	}
	/* A peer asks no further seed once a majority has answered. */
	if (pending == 0 || unreachable > n / 2 || v[best] >= JOIN_LISTED)
		return best;
	return n;
}

bool join_is_news(enum join_verdict v, unsigned told, bool alone)
{
	if ((told & 1U << v) != 0)
		return false;
	return v == JOIN_LISTED ? told != 0 : alone || v == JOIN_LOOPBACK;
}
