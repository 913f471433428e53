/* Named senders are programs that number their messages, so that a retry is not
 * published twice (docs/library.md). Each has a log in state_dir. A message is
 * logged as pending before the journal commits it, and as done once both files
 * are synced. If a crash leaves it pending, the message store tells whether it
 * was published. These functions block, so the caller must hold no lock. */
#ifndef GATEWAY_SENDERS_H
#define GATEWAY_SENDERS_H

#include "engine/gateway/rpc_call.h"

#define SENDERS_MAX 1024

/* Carries out RPC_PUBLISH with a sender, RPC_LAST or RPC_FORGET. */
enum rpc_status senders_serve(struct rpc_call *c);
/* Marks each pending message as done if the message store has it, before the
 * store can evict it. Call this once, after journal_open. */
void senders_recover(struct member *me);

#endif
