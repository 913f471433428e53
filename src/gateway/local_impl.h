/* Shared by local.c (the socket, the thread, the state of the member),
 * local_in.c (what a client says) and local_out.c (what it is sent). All of it
 * belongs to that thread, or to a link's thread that takes its turn. */
#ifndef GATEWAY_LOCAL_IMPL_H
#define GATEWAY_LOCAL_IMPL_H

#include "base/topic.h"
#include "gateway/acks.h"
#include "gateway/value_clients.h"
#include "io/transport/framed.h"
#include "member/hub.h"

/* The member as its clients see it. */
struct host {
	struct member *me;
	struct value_clients value_clients;
	size_t accepted; /* guests */
	bool is_daemon; /* else it ends together with its only client */
	struct outlook now;
	bool ready;   /* it knows what was said before, or is alone */
	bool cut_off; /* no neighbor for so long that none is waited for */
	bool may_publish;
	int64_t linked_ms; /* for how long; of a first member, since its start
			    */
	struct acks acks;
	struct journal_state journal;
};

/* require_signed also applies to messages that are published here. */
static inline bool hides_own(const struct host *h)
{
	const struct config *c = h->me->config;

	return c->security.require_signed && !c->security.sign;
}

/* Events of a descriptor. */
struct interest {
	uint32_t wanted, seen;
};

struct guest {
	struct framed conn;
	struct interest events;
	int64_t came_ms;
	bool accepted;
	bool waits; /* its next frame is a Message that cannot be taken yet */
	bool ended;
	uint64_t data_max;
	struct identity run;       /* of its oldest unconfirmed message */
	uint64_t given, confirmed; /* its last seq; `safe` as it was told */
	/* The stream. */
	bool reads, paused;
	bool more; /* the last read did not reach the end */
	struct cursor cursor;
	char topics[TOPIC_FILTER_MAX];
	/* Ranges with messages that were left out, which it has yet to hear of.
	 */
	struct buf skipped;
	int64_t skipped_ms; /* since when */
	/* Its pace: bytes sent since pace_ms, and until when it counts as
	 * reading. */
	size_t pace_bytes;
	int64_t pace_ms, reading_ms;
};

/* Handles the frames that were read. True: it published messages. */
bool guest_hear(struct host *h, struct guest *g);
/* Sends the next part of the stream, and confirms what is safe. */
void guest_feed(struct host *h, struct guest *g);
/* r may be NULL. */
void guest_receipt(struct guest *g, struct msg_receipt m,
		   const struct range *r);
/* Whether it is reading, but so far behind that publishers should wait. */
bool guest_is_lagging(const struct host *h, const struct guest *g);

#endif
