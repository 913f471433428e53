/* The receiving half of a client: turns the frames of a daemon's stream into
 * events of a subscription, asks about holes, and pauses the stream while the
 * queue is more than half full. One thread. */
#ifndef CLIENT_INCOMING_H
#define CLIENT_INCOMING_H

#include "engine/delivery/subscription.h"
#include "io/transport/framed.h"
#include "wire/gather.h"

struct incoming {
	struct sub *sub;
	struct gather gather;
	bool verified;  /* the daemon checks signatures */
	bool skip;      /* the history has yet to be skipped */
	bool paused;    /* on this connection */
	int64_t age_ms; /* the minimum age of the Messages that follow */
};

/* These two return false when out of memory. Messages are gathered into batches
 * until incoming_deliver, which must be called before more bytes are read. */
bool incoming_frame(struct incoming *in, struct frame *f);
bool incoming_deliver(struct incoming *in);
/* Sends Prune or Graft when the level of the queue calls for it. */
void incoming_pace(struct incoming *in, struct framed *conn);
void incoming_ask(struct incoming *in, struct framed *conn);

#endif
