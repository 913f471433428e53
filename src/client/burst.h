/* Batches the messages that a member's program sends one call at a time.
 *
 * A message is published by its caller, unless the calls come faster than
 * single messages can be published. Then it is copied to a queue, and a worker
 * publishes all that is queued as soon as it runs. Nothing waits for a timer or
 * for more messages. Any thread that holds no lock. */
#ifndef CLIENT_BURST_H
#define CLIENT_BURST_H

#include "member/publisher.h"

struct burst;

/* Publishes without waiting; after an error the first *sent of the messages. */
typedef enum err burst_sink(void *ctx, const struct line *v, size_t n,
			    size_t *sent);

struct burst *burst_new(burst_sink *sink, void *ctx); /* NULL with errno */
void burst_free(struct burst *b);                     /* NULL is fine */

/* Keeps the order of the calls. may_queue: the sink is worth batching for. */
enum err MUST_CHECK burst_send(struct burst *b, const struct line *v, size_t n,
			       bool may_queue, size_t *sent);
/* Publishes the queue. After an error the rest stays for the next call. */
enum err burst_drain(struct burst *b);
size_t burst_queued(const struct burst *b);

#endif
