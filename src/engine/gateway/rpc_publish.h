/* Publishes one message for a program's call, and waits for its
 * acknowledgement. These functions block, so the caller must hold no lock. */
#ifndef GATEWAY_RPC_PUBLISH_H
#define GATEWAY_RPC_PUBLISH_H

#include "engine/gateway/rpc_call.h"
#include "engine/member/publisher.h"

/* Waits until a message may be published, or the call expires or is
 * cancelled. */
enum rpc_status rpc_await_room(struct rpc_call *c);
/* Publishes the call's message. In `proxy`, set at most `numbered` and
 * `ctx`. */
enum err rpc_send(const struct rpc_call *c, struct proxy proxy,
		  struct range *sent, struct hash *id);
/* Waits for a neighbor to acknowledge `sent`, for at most
 * acks_neighbor_timeout_ms. */
void rpc_await_neighbor(const struct rpc_call *c, const struct range *sent);
/* Writes the JSON result of a publish call. `id` is NULL if the call is a
 * repeat, and an earlier call has published the message. */
enum rpc_status rpc_write_publish_result(struct rpc_call *c,
					 const struct range *sent,
					 const struct hash *id);
enum rpc_status rpc_fail_unconfirmed(struct rpc_call *c);

/* Runs a whole publish call that has no sender name and number: waits for room,
 * publishes, awaits the acknowledgement, and writes the result. */
enum rpc_status rpc_publish(struct rpc_call *c);

#endif
