/* Keeps a roster (core/registry/roster.h) current: a thread and a connection
 * for each seed, and a pool for dials. It needs no running peer. One thread
 * calls these functions.
 */
#ifndef ROSTER_WATCH_H
#define ROSTER_WATCH_H

#include "core/registry/roster.h"
#include "io/transport/keys.h"

struct watch_options {
	struct keys *keys; /* NULL: none */
	struct log *log;   /* NULL: warnings go to stderr */
	/* Called under watch.mu, so it may only queue; or NULL. */
	roster_taker *changed;
	void *ctx;
	bool current;      /* as in roster_host */
	bool quiet;        /* no warnings about seeds */
	bool edition_only; /* it reads no members; see watch_edition */
	const struct member_record *only; /* as in roster_host */
};

struct watch;

/* Starts the threads. Keeps no pointer into c. ERR_NOMEM, ERR_SYSTEM. */
enum err MUST_CHECK watch_start(struct watch **out, const struct config *c,
				const struct watch_options *o);
/* Applies new seeds and timeouts, and keeps the members. After ERR_NOMEM or
 * ERR_SYSTEM, some seeds are not asked until the next call. */
enum err MUST_CHECK watch_configure(struct watch *w, const struct config *c);

enum watch_state { WATCH_READING, WATCH_READY, WATCH_NO_SEED };

/* Waits for the first list, at most until the deadline. Without `changed`, it
 * does not wait long for a seed whose list is not needed. */
enum watch_state watch_wait(struct watch *w, int64_t deadline_ms);
/* Returns a static sentence if members may be missing, and otherwise NULL. */
const char *watch_doubt(struct watch *w);
/* Whether enough seeds gave complete lists that no member can be missing. */
bool watch_knows_all(struct watch *w);
/* Returns a number that stays the same while the same seeds answer and report
 * no change. It is 0 if the list is uncertain, or a seed is too old to tell. */
uint64_t watch_edition(struct watch *w);
size_t watch_each(struct watch *w, roster_taker *take, void *ctx);
/* Stops its threads and frees it. NULL is fine. */
void watch_close(struct watch *w);

#endif
