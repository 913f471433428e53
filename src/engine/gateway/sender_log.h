/* The file of a sender of numbered messages (docs/formats.md). Entries are only
 * appended, and each has a checksum, so damage can only reveal an earlier
 * number: a message may then be repeated, but is never skipped. Pure. */
#ifndef GATEWAY_SENDER_LOG_H
#define GATEWAY_SENDER_LOG_H

#include "base/crypto.h"
#include "core/stream.h"

struct sender_entry {
	uint64_t number; /* 0: there is no message */
	struct range message;
	struct hash digest; /* of its topic and data */
};

struct sender_log {
	struct sender_entry
		last; /* the last message that is known to be safe */
	/* A later one, which was about to be published. */
	struct sender_entry pending;
};

void sender_log_add(struct buf *out, const struct sender_entry *e,
		    bool pending);
/* Skips damaged lines. Returns false if a line has a later format. */
bool sender_log_parse(const char *text, size_t n, struct sender_log *out);

enum sender_verdict { SENDER_PUBLISHED, SENDER_NOT_PUBLISHED, SENDER_WAIT };

/* Decides whether a pending message was published. After a crash the journal
 * knows; after a power loss only a neighbor may, so one that is linked, or may
 * be soon, is heard first. A message that is only wanted may never come. */
enum sender_verdict sender_log_judge(enum fate fate, const struct outlook *node,
				     bool journal_works, bool just_started);

#endif
