/* Publishes one message for a call, and waits for it. These functions block.
 * Any thread that holds no lock. */
#ifndef GATEWAY_RPC_PUBLISH_H
#define GATEWAY_RPC_PUBLISH_H

#include "engine/gateway/rpc_call.h"
#include "engine/member/publisher.h"

/* Waits until a message may be published, or the call is over. */
enum rpc_status rpc_await_room(struct rpc_call *c);
/* Publishes the call's message. The proxy needs only `numbered` and `ctx`. */
enum err rpc_send(const struct rpc_call *c, struct proxy proxy,
		  struct range *sent, struct hash *id);
/* Gives the neighbors up to 1 s to acknowledge a message of this run. */
void rpc_await_neighbor(const struct rpc_call *c, const struct range *sent);
/* Sets the result. id: NULL if an earlier call has published the message. */
enum rpc_status rpc_describe(struct rpc_call *c, const struct range *sent,
			     const struct hash *id);
enum rpc_status rpc_fail_unconfirmed(struct rpc_call *c);

/* All of that, for a message without a number. */
enum rpc_status rpc_publish(struct rpc_call *c);

#endif
