/* Shared by local.c (the socket, the thread, the state of the member),
 * local_in.c (frames from a client) and local_out.c (frames to a client). All
 * of it belongs to the local thread, or to a link's thread that runs
 * take_turn. */
#ifndef GATEWAY_LOCAL_IMPL_H
#define GATEWAY_LOCAL_IMPL_H

#include "base/topic.h"
#include "engine/gateway/acks.h"
#include "engine/gateway/value_clients.h"
#include "io/transport/framed.h"
#include "engine/member/hub/hub.h"

/* The member as its clients see it. */
struct host {
	struct member *me;
	struct value_clients value_clients;
	size_t accepted; /* guests whose Follow was accepted */
	bool is_daemon;  /* else it ends together with its only client */
	struct outlook now;
	bool ready;   /* it has heard of earlier messages, or is alone */
	bool cut_off; /* it has had no neighbor for CUT_OFF_MS */
	bool may_publish;
	/* How long it has had a neighbor; for the first member of a network,
	 * the time since its start. */
	int64_t linked_ms;
	struct range first; /* the clients' first messages in the current run */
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
	bool waits;        /* its next Message cannot be published yet */
	int64_t served_ms; /* when it last did not wait, or was told why */
	bool ended;
	uint64_t data_max;
	struct identity run;       /* of its oldest unconfirmed message */
	uint64_t given, confirmed; /* its last seq; `safe` as last sent */
	bool awaited;              /* as last sent */
	/* Its copies of deferred messages. */
	uint64_t deferred;  /* its last seq, if that was deferred */
	bool copies;        /* as in its Follow */
	bool copy_refused;  /* one of them could not be restored */
	uint64_t copied_to; /* the end of the stream after the last one; or 0 */
	/* The stream. */
	bool reads, paused;
	bool more; /* the last read did not reach the end */
	bool held; /* it ended at a message that may not be shown yet */
	struct cursor cursor;
	char topics[TOPIC_FILTER_MAX];
	/* Ranges with filtered-out messages, not yet reported to the client. */
	struct buf skipped;
	int64_t skipped_ms; /* when the first of them was noted */
	bool overtaken;     /* a message of one of their origins was sent */
	size_t turn_bytes;  /* pace_bytes at the start of this turn */
	/* Its read rate: the bytes sent since pace_ms. It counts as an active
	 * reader until reading_ms, which is INT64_MAX while it is up to date.
	 */
	size_t pace_bytes;
	int64_t pace_ms, reading_ms;
};

/* Handles the frames that were read. Returns whether it published messages. */
bool guest_hear(struct host *h, struct guest *g);
/* Sends the next part of the stream, and confirms what is safe. */
void guest_feed(struct host *h, struct guest *g);
/* Reports the skipped ranges now, if there are any. */
void guest_report_skipped(struct guest *g);
/* Sends a Receipt for the range r, which may be NULL. */
void guest_receipt(struct guest *g, struct msg_receipt m,
		   const struct range *r);
/* Lowers the mark to the client's position, if publishers should wait for it.
 */
void guest_mark(const struct guest *g, struct read_mark *slowest);

#endif
