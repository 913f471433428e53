/* The head of a notice, which is all that a seed reads of it: its serial, and
 * the passes with which it may be fetched. docs/formats.md describes the
 * format, and deploy/pure/notice.h the rest of it. */
#ifndef WIRE_NOTICE_H
#define WIRE_NOTICE_H

#include "base/keyring.h"

#define NOTICE_FILE "notice"      /* beside the configuration */
#define NOTICE_LOCK "notice.lock" /* likewise, where an agent runs */
#define NOTICE_HEADER "seedpeer-notice 1\nserial "
#define NOTICE_MAX (8 << 20)
#define NOTICE_PASSES_MAX 4096
/* Both sides allow the content this long without progress. It cannot be
 * resumed, and on a full slow uplink a segment that is lost three times takes
 * 40 s. */
#define NOTICE_GAP_MS 60000

struct notice_head {
	uint64_t serial;           /* from 1 to SEQ_MAX */
	struct member_key *passes; /* the last is that of the new network key */
	size_t pass_count;
	size_t bytes; /* of the text */
};

/* Derives the pass of a network key. It does not reveal the key. */
struct member_key notice_pass_of(const struct member_key *key);
/* Parses the beginning of a string. On failure the head is empty. */
bool notice_head_parse(const char *text, struct notice_head *out);
/* Returns the listed pass with this id, or NULL. */
const struct member_key *notice_head_find(const struct notice_head *h,
					  const struct key_id *id);
void notice_head_free(struct notice_head *h);

#endif
