/* The conversation with one member. It blocks. */
#ifndef QUERY_CALL_H
#define QUERY_CALL_H

#include "query/request.h"

#include <semaphore.h>

/* Shared by the calls of one request. */
struct caller {
	const struct request *request;
	struct greeting greeting;
	const struct signer *signer; /* or NULL */
	int64_t dial_ms;
	sem_t dials; /* limits the connections that are being opened */
};

struct result {
	const struct member_record *member;
	const char *word; /* static; see docs/queries.md */
	bool has_status, truncated;
	uint32_t status;
	struct buf output;
};

/* Fills in *r, of which `member` is set. */
void call_member(struct caller *c, struct waker *w, struct result *r);

#endif
