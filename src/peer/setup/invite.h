/* The task invite, which prints the join file of one edge. It has that edge's
 * keys, and the signers that this machine's deploy agent trusts. Nothing is
 * stored, because each full member can derive the edge's keys. */
#ifndef PEER_SETUP_INVITE_H
#define PEER_SETUP_INVITE_H

#include "io/settings/options.h"

/* Returns the exit status. Call it before any thread is started. */
int invite_run(const struct options *o);

#endif
