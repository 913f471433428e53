/* The messages that a client has published and no neighbor is known to have.
 * They are kept as frames, so that the next daemon can be sent them again.
 * Zero-initialize it. */
#ifndef CLIENT_BACKLOG_H
#define CLIENT_BACKLOG_H

#include "engine/member/publisher.h"

#define BACKLOG_BYTES (8 << 20) /* with more, a publisher waits */

/* frames:  confirmed | dropped | numbered, then only sent | not sent yet
 *                  start     front                       sent */
struct backlog {
	struct buf frames;
	size_t start, front, sent;
	struct buf numbers; /* ranges of the numbered messages, in order */
	bool in_doubt;      /* `numbers` came from an earlier connection */
	uint64_t added, confirmed;     /* messages so far */
	uint64_t numbered, unnumbered; /* messages from front to sent */
	uint64_t deferred;             /* `added` at the last deferred one */
	uint64_t expiring;             /* `added` at the last one with a TTL */
	/* The id of the journal with all published numbered messages, or 0. */
	uint64_t journal;
	uint64_t abandoned; /* part of `confirmed`: outcome unknown */
	/* Copies of the deferred ones among those, for a daemon that returns.
	 */
	struct buf orphans;
};

void backlog_free(struct backlog *b);
bool backlog_is_full(const struct backlog *b);
enum err MUST_CHECK backlog_add(struct backlog *b, const struct line *l);
/* The same for a message that nobody waits for; see FRAME_DEFERRED. */
enum err MUST_CHECK backlog_defer(struct backlog *b, const struct line *l);
/* Appends the next frames for the daemon; none while any are in doubt, which
 * keeps the order. */
void backlog_send(struct backlog *b, struct buf *out);
/* Records the journal id of a `numbered` receipt. Call it before
 * backlog_receipt, and also if the receipt has no ranges. */
void backlog_note_journal(struct backlog *b, uint64_t journal);
/* Applies one range of a receipt. False if inconsistent, or out of memory. */
bool backlog_receipt(struct backlog *b, enum receipt_state state,
		     const struct range *r);
/* Marks the numbered messages as in doubt, because the connection has ended. */
void backlog_disconnect(struct backlog *b);
/* Appends a copy of each deferred message in doubt, with its numbers. If the
 * daemon takes none (`out` is NULL), makes sure that it does not mistake them
 * for unsent messages. Call it once for each connection. */
void backlog_copy(struct backlog *b, struct buf *out);
/* Returns the ranges to ask the next daemon about; valid until a change. */
struct range_list backlog_doubts(const struct backlog *b);

#endif
