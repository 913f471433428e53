/* The member list at one moment, fetched from the seeds. It needs no running
 * member. Any thread that holds no lock. */
#ifndef ROSTER_SNAPSHOT_H
#define ROSTER_SNAPSHOT_H

#include "core/registry/roster.h"
#include "io/transport/keys.h"

#define SNAPSHOT_INCOMPLETE "the list may be incomplete: a seed has just started"

struct snapshot_options {
	const struct config *config;
	struct keys *keys;            /* NULL: none */
	struct log *log;              /* NULL: warnings go to stderr */
	bool (*cancelled)(void *ctx); /* polled every 20 ms; or NULL */
	void *ctx;
	int64_t deadline_ms; /* then a partial list will do; 0: none */
};

struct snapshot {
	struct member_record *members; /* sorted by address */
	size_t count;
	bool incomplete; /* seeds are recovering their lists */
	bool certain;    /* at least half of the seeds gave a complete list */
};

/* Blocks until each seed has answered or timed out. After an error *out is
 * empty. ERR_NOT_FOUND: no seed answers; ERR_STOPPED, ERR_NOMEM, ERR_SYSTEM. */
enum err MUST_CHECK snapshot_take(struct snapshot *out,
				const struct snapshot_options *o);
void snapshot_free(struct snapshot *c);

/* Appends the name of the member at that address, and its tags if wanted, each
 * after two spaces. Nothing if it has none, or if c is NULL. */
void snapshot_label(const struct snapshot *c, const struct addr *who, bool tags,
		  struct buf *out);
/* A line for each member. */
void snapshot_print(const struct snapshot *c, bool json, struct buf *out);
void snapshot_record_text(struct buf *b, const struct member_record *m);
/* The rest of an object that the caller has opened. */
void snapshot_record_json(struct buf *b, const struct member_record *m);

#endif
