/* The log file of a named sender, a program that numbers its messages so that
 * retries are not published twice (docs/formats.md). Entries are appended with
 * a checksum, so damage can only fall back to an earlier number: a message may
 * then be repeated, but is never skipped. No I/O. */
#ifndef GATEWAY_SENDER_LOG_H
#define GATEWAY_SENDER_LOG_H

#include "base/crypto.h"
#include "core/stream.h"

struct sender_entry {
	uint64_t number; /* the sender's own message number; 0 for no message */
	struct range message;
	struct hash digest; /* the hash of the message's topic and data */
};

struct sender_log {
	/* The sender's last message that is known to be safely published. */
	struct sender_entry last;
	/* A newer message that was about to be published, with unknown
	 * outcome. */
	struct sender_entry pending;
};

void sender_log_add(struct buf *out, const struct sender_entry *e,
		    bool pending);
/* Parses a sender's log, skipping damaged lines. Returns false if a line has
 * the format of a newer release. */
bool sender_log_parse(const char *text, size_t n, struct sender_log *out);

enum sender_verdict { SENDER_PUBLISHED, SENDER_NOT_PUBLISHED, SENDER_WAIT };

/* Decides whether a pending message was published. After a crash, the journal
 * knows. After a power loss, only a neighbor may know, so the verdict waits for
 * a neighbor that is connected or may be soon. A message that is still being
 * fetched does not count, since it may never arrive. */
enum sender_verdict sender_log_resolve_pending(enum fate fate,
					       const struct outlook *node,
					       bool journal_works,
					       bool just_started);

#endif
