/* Parses the header of a notice, which is a signed order to change the network
 * key. A seed reads only this header: the serial number, and the passes, which
 * are the keys with which callers may fetch the notice. docs/formats.md has the
 * format, and deploy/pure/notice.h parses the rest. */
#ifndef WIRE_NOTICE_H
#define WIRE_NOTICE_H

#include "base/keyring.h"

/* The notice's file, in the directory of the configuration file. */
#define NOTICE_FILE "notice"
/* The deploy agent's lock file, in the directory of the configuration file. */
#define NOTICE_LOCK "notice.lock"
#define NOTICE_HEADER "seedpeer-notice 1\nserial "
#define NOTICE_MAX (8 << 20)
#define NOTICE_PASSES_MAX 4096
/* How long both sides let the download of a notice stall. It cannot be resumed,
 * and on a saturated slow uplink a TCP segment that is lost three times takes
 * 40 s. */
#define NOTICE_GAP_MS 60000

struct notice_head {
	uint64_t serial; /* from 1 to SEQ_MAX */
	/* The keys that may fetch the notice. The last is derived from the new
	 * network key. */
	struct member_key *passes;
	size_t pass_count;
	size_t bytes; /* the length of the header's text */
};

/* Parses the header at the start of `text`. On failure it returns false, and
 * zeroes *out. */
bool notice_head_parse(const char *text, struct notice_head *out);
/* Returns the key in h->passes that has this id, or NULL. */
const struct member_key *notice_head_find_pass(const struct notice_head *h,
					       const struct key_id *id);
void notice_head_free(struct notice_head *h);

#endif
