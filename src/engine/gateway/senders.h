/* The senders of numbered messages (docs/library.md). Each has a log in the
 * state_dir. A message is noted there as pending before the journal commits it,
 * and as done once both files are synced. If a crash leaves it pending, the
 * store tells whether it was published.
 *
 * These functions block. Any thread that holds no lock. */
#ifndef GATEWAY_SENDERS_H
#define GATEWAY_SENDERS_H

#include "engine/gateway/rpc_call.h"

#define SENDERS_MAX 1024

/* Carries out RPC_PUBLISH with a sender, RPC_LAST or RPC_FORGET. */
enum rpc_status senders_serve(struct rpc_call *c);
/* Notes the pending messages that the store has as done, before the store can
 * forget them. Call it once, after journal_open. */
void senders_recover(struct member *me);

#endif
