/* The member list at one moment, fetched from the seeds. It needs no running
 * member. Any thread that holds no lock. */
#ifndef ROSTER_SNAPSHOT_H
#define ROSTER_SNAPSHOT_H

#include "core/registry/roster.h"
#include "io/transport/keys.h"

/* The last list, for reuse while the seeds report no change. Zero-initialize
 * it, and free `records`. */
struct snapshot_cache {
	struct buf records;
	uint64_t edition; /* see watch_edition; 0: do not reuse it */
	/* Until then a census trusts the list without probing; 0: not at all */
	int64_t confirmed_until_ms;
	bool patient; /* a census waits for the seeds without a deadline */
};

struct snapshot_options {
	const struct config *config;
	struct keys *keys;            /* NULL: none */
	struct log *log;              /* NULL: warnings go to stderr */
	bool (*cancelled)(void *ctx); /* polled every 20 ms; or NULL */
	void *ctx;
	/* Then return a partial list; 0: none. Distant seeds get longer. */
	int64_t deadline_ms;
	const int64_t *wait_ms; /* but at most this much longer; or NULL */
	bool quiet;             /* no warnings about seeds */
	struct snapshot_cache *cache; /* or NULL */
	/* Members without its name or address may be missing; or NULL. */
	const struct member_record *only;
};

struct snapshot {
	struct member_record *members; /* sorted by address */
	size_t count;
	size_t absent;     /* absent machines after the members; see census.h */
	const char *doubt; /* why members may be missing; or NULL */
	bool searched;     /* a census has searched, making up for that */
	bool certain;      /* at least half of the seeds gave a complete list */
};

/* Blocks until enough seeds have answered, or all have timed out. After an
 * error *out is empty. ERR_NOT_FOUND: no seed answers; ERR_STOPPED, ERR_NOMEM,
 * ERR_SYSTEM. */
enum err MUST_CHECK snapshot_take(struct snapshot *out,
				  const struct snapshot_options *o);
void snapshot_free(struct snapshot *c);
const char *snapshot_error(enum err e);
/* Orders two struct member_record, for qsort and bsearch. */
int snapshot_by_address(const void *a, const void *b);
int snapshot_by_name(const void *a, const void *b);

#define UNDIALABLE_CURE "open its port, or set [store] use_relay = yes there"
#define UNDIALABLE_NOTE ": linked, but cannot be dialed; " UNDIALABLE_CURE
/* Returns whether a census knows this machine only as a neighbor of the local
 * daemon: no seed lists it, and it cannot be dialed. */
bool snapshot_is_undialable(const struct member_record *m);
/* Returns the address for people: "relayed" if it is made up, and the member
 * has a name to identify it. */
struct addr_text snapshot_place(const struct member_record *m);
/* Returns the member at that address, or NULL. c may be NULL. */
const struct member_record *snapshot_find(const struct snapshot *c,
					  const struct addr *who);
/* Finds the member of that name, if the list is beyond doubt and has exactly
 * one. */
bool snapshot_find_named(const struct snapshot *c, const char *name,
			 struct member_record *out);
/* Appends the name of the member at that address, and its tags if wanted, each
 * after two spaces. Nothing if it has none, or if c is NULL. */
void snapshot_label(const struct snapshot *c, const struct addr *who, bool tags,
		    struct buf *out);
/* Appends a line for each member and absent machine. */
void snapshot_print(const struct snapshot *c, bool json, struct buf *out);
/* Appends them as a JSON array, from index `from` on. */
void snapshot_array(struct buf *b, const struct snapshot *c, size_t from);
void snapshot_record_text(struct buf *b, const struct member_record *m);
/* Appends the fields to a JSON object that the caller opened, and closes it. */
void snapshot_record_json(struct buf *b, const struct member_record *m);

#endif
