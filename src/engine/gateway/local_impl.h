/* State shared by local.c (the socket and the event loop), local_in.c (frames
 * from a client) and local_out.c (frames to a client). It belongs to the event
 * loop's thread, or to a link's thread in write_from_link_thread. */
#ifndef GATEWAY_LOCAL_IMPL_H
#define GATEWAY_LOCAL_IMPL_H

#include "base/topic.h"
#include "engine/gateway/acks.h"
#include "engine/gateway/value_clients.h"
#include "io/transport/framed.h"
#include "engine/member/hub/hub.h"

/* The state of this network member that all its local clients share. */
struct host {
	struct member *me;
	struct value_clients value_clients;
	size_t accepted; /* the number of clients whose Follow was accepted */
	bool is_daemon;  /* false if the only client is inside this process */
	struct outlook now;
	/* The member is alone, or a neighbor has announced its stored messages
	 * or has had time to do so. */
	bool ready;
	bool cut_off; /* the member has had no neighbor for CUT_OFF_MS */
	bool may_publish, is_edge;
	/* How long the member has had a neighbor. For the first member of a
	 * network, the time since its start. */
	int64_t linked_ms;
	/* The first messages that clients have published in the member's
	 * run. */
	struct range first;
	struct acks acks;
	struct journal_state journal;
};

/* Returns whether local readers must not see locally published messages,
 * because this member requires signatures but does not sign. */
static inline bool hides_own_messages(const struct host *h)
{
	const struct config *c = h->me->config;

	return c->security.require_signed && !c->security.sign;
}

/* The epoll events that a file descriptor is registered for, and has
 * reported. */
struct interest {
	uint32_t wanted, seen;
};

/* The connection of a local client that publishes or receives messages. */
struct guest {
	struct framed conn;
	struct interest events;
	int64_t came_ms;
	bool accepted;
	bool waits; /* the client's next message cannot be published yet */
	/* The last time at which the client was free to publish, or was told
	 * why it has to wait. */
	int64_t served_ms;
	bool ended;
	/* The client was told that the daemon is an edge. When that changes, it
	 * is disconnected, so that it hears the new role. */
	bool at_edge;
	uint32_t release; /* of the client; see wire/release_number.h */
	uint64_t data_max;
	/* The daemon's run in which the oldest unconfirmed message was
	 * published. */
	struct identity run;
	/* The seq of the client's last message, and the last seq confirmed to
	 * it. */
	uint64_t given, confirmed;
	/* The last receipt said that a distant neighbor may still
	 * acknowledge. */
	bool awaited;
	/* The seq of the client's last message if it was sent to neighbors
	 * before its journal commit; otherwise 0. */
	uint64_t deferred;
	/* The client keeps copies of uncommitted messages, and resends them
	 * after a daemon's crash. */
	bool copies;
	bool copy_refused; /* a resent copy could not be restored */
	/* The store's end position after the last restored copy, or 0. */
	uint64_t copied_to;
	/* Whether the client receives messages, and has paused that stream. */
	bool reads, paused;
	bool more; /* the store has more messages to send to the client */
	/* The client's stream waits at a message that may not be shown yet. */
	bool held;
	struct cursor cursor;
	char topics[TOPIC_FILTER_MAX];
	/* Ranges with filtered-out messages, not yet reported to the client. */
	struct buf skipped;
	int64_t skipped_ms; /* when the first range was added to `skipped` */
	/* A sent message may have overtaken a range in `skipped`, so the ranges
	 * must be reported at once. */
	bool overtaken;
	/* pace_bytes when the current round of sending began */
	size_t turn_bytes;
	/* The bytes sent to the client since pace_ms, to measure its read
	 * rate. */
	size_t pace_bytes;
	/* A lagging client counts as stalled from reading_ms on, which is
	 * INT64_MAX while the client is up to date. */
	int64_t pace_ms, reading_ms;
};

/* Handles the client's buffered frames. Returns whether any were messages to
 * publish. */
bool guest_handle_frames(struct host *h, struct guest *g);
/* Sends the client any receipts that are due, and its next received
 * messages. */
void guest_send_pending(struct host *h, struct guest *g);
/* Tells the client now which messages were deliberately not sent to it, if
 * any. */
void guest_report_skipped(struct guest *g);
/* Sends a Receipt for the range r, which may be NULL. */
void guest_send_receipt(struct guest *g, struct msg_receipt m,
			const struct range *r);
/* Lowers *slowest to the client's read position, if publishers should wait for
 * this client. */
void guest_update_slowest_reader(const struct guest *g,
				 struct read_mark *slowest);

#endif
