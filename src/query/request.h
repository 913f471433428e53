/* A question to all members, for --query and --confirm. */
#ifndef QUERY_REQUEST_H
#define QUERY_REQUEST_H

#include "io/transport/talk.h"
#include "wire/record.h"

struct request {
	const char *name;           /* of the query; NULL: collect receipts */
	struct plain_text data;     /* base64 */
	const struct range *ranges; /* the messages to confirm */
	size_t range_count;
	struct bytes stamps;  /* or the writes; see record_add_stamp */
	struct identity self; /* a run that is not asked */
	const char *tags;
	uint64_t expect; /* 0: not given */
	int64_t deadline_ms;
	bool json;
	bool all; /* absent machines count */
	bool no_cancel;
};

/* The messages that --send has published. */
struct published {
	struct mutex mu; /* a leaf of the lock order */
	struct buf ranges;
	struct identity self; /* if it was a member */
};

void published_add(struct published *p, const struct range *r, bool as_member);
void published_remove(struct published *p, const struct range *r);
bool request_selects(const struct request *q, const struct member_record *m);
/* Returns how many members must succeed at least. */
uint64_t request_minimum(const struct request *q);
/* Returns whether the exit status is 0 if `ok` of the `asked` members have
 * succeeded. partial: the list may lack members. */
bool request_is_met(const struct request *q, size_t asked, size_t ok,
		    bool partial);

#endif
