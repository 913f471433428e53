/* Finds the writer, and the pattern of keys, that take over half of some space.
 * It uses a weighted majority vote, which needs constant memory but several
 * passes over the items:
 *
 *	do
 *		for each item: shares_add(&s, ...);
 *	while (shares_end_pass(&s));
 *
 * Items may change meanwhile: each result is counted within one pass. Pure. */
#ifndef CORE_SHARES_H
#define CORE_SHARES_H

#include "base/topic.h"
#include "wire/record.h"

#define SHARE_NAME_MAX (TOPIC_MAX + sizeof FILE_PREFIX ">")

struct share {
	char name[SHARE_NAME_MAX];
	unsigned percent; /* the share of `name`; 0 if nothing has over half */
	/* The state of the majority vote, private to shares.c. */
	char candidate[SHARE_NAME_MAX];
	uint64_t lead, bytes;
};

/* The writer and the key pattern that use over half of the bytes.
 * Zero-initialize it. */
struct shares {
	struct share writer, keys;
	/* The remaining fields are private to shares.c. */
	/* Even passes choose candidates, and odd passes count their bytes. */
	unsigned pass;
	uint64_t bytes;
};

/* Counts an item of `bytes` toward its writer and its key, which may be
 * empty. */
void shares_add(struct shares *s, struct plain_text writer,
		struct plain_text key, uint64_t bytes);
/* Returns whether another pass is needed. */
bool shares_end_pass(struct shares *s);

#endif
