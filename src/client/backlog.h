/* The messages that a client has published and no neighbor is known to have.
 * They are kept as frames, so that the next daemon can be sent them again.
 * Zero-initialize it. */
#ifndef CLIENT_BACKLOG_H
#define CLIENT_BACKLOG_H

#include "member/publisher.h"

#define BACKLOG_BYTES (8 << 20) /* with more, a publisher waits */

/* frames:  confirmed | dropped | numbered, then only sent | not sent yet
 *                  start     front                       sent */
struct backlog {
	struct buf frames;
	size_t start, front, sent;
	struct buf numbers; /* a struct range for the numbered ones, in order */
	bool in_doubt;      /* those are from a connection that has ended */
	uint64_t added, confirmed;     /* messages so far */
	uint64_t numbered, unnumbered; /* messages from front to sent */
	uint64_t expiring;             /* `added` at the last one with a TTL */
	uint64_t journal;   /* that has all numbered ones that went out; or 0 */
	uint64_t abandoned; /* of `confirmed`: their fate stays unknown */
};

void backlog_free(struct backlog *b);
bool backlog_is_full(const struct backlog *b);
enum err MUST_CHECK backlog_add(struct backlog *b, const struct line *l);
/* Appends the next frames for the daemon; none while any are in doubt, which
 * keeps the order. */
void backlog_send(struct backlog *b, struct buf *out);
/* Before the ranges of a `numbered` receipt, which may have none. */
void backlog_note_journal(struct backlog *b, uint64_t journal);
/* False: the receipt makes no sense, or memory is short. */
bool backlog_receipt(struct backlog *b, enum receipt_state state,
		     const struct range *r);
/* The connection has ended. */
void backlog_disconnect(struct backlog *b);
/* The numbers to ask the next daemon about; valid until the next change. */
struct range_list backlog_doubts(const struct backlog *b);

#endif
