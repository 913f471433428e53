/* The member list at one moment, fetched from the seeds. It needs no running
 * member. Any thread that holds no lock. */
#ifndef MEMBER_CENSUS_H
#define MEMBER_CENSUS_H

#include "core/registry/roster.h"
#include "io/admin/prompt.h"
#include "io/transport/keys.h"

#define CENSUS_INCOMPLETE "the list may be incomplete: a seed has just started"

struct census_options {
	const struct config *config;
	struct keys *keys;            /* NULL: none */
	struct log *log;              /* NULL: warnings go to stderr */
	bool (*cancelled)(void *ctx); /* polled every 20 ms; or NULL */
	void *ctx;
	int64_t deadline_ms; /* then a partial list will do; 0: none */
};

struct census {
	struct member_record *members; /* sorted by address */
	size_t count;
	bool incomplete; /* seeds are recovering their lists */
	bool certain;    /* at least half of the seeds gave a complete list */
};

/* Blocks until each seed has answered or timed out. After an error *out is
 * empty. ERR_NOT_FOUND: no seed answers; ERR_STOPPED, ERR_NOMEM, ERR_SYSTEM. */
enum err MUST_CHECK census_take(struct census *out,
				const struct census_options *o);
void census_free(struct census *c);

/* Appends the name of the member at that address, and its tags if wanted, each
 * after two spaces. Nothing if it has none, or if c is NULL. */
void census_label(const struct census *c, const struct addr *who, bool tags,
		  struct buf *out);
/* A line for each member. */
void census_print(const struct census *c, bool json, struct buf *out);
void census_record_text(struct buf *b, const struct member_record *m);
/* The rest of an object that the caller has opened. */
void census_record_json(struct buf *b, const struct member_record *m);
/* The command `members`. Returns an exit status. */
int census_command(const struct census_options *o,
		   const struct prompt_request *q, struct buf *out);

#endif
