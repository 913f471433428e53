/* A watch keeps a member list (core/registry/roster.h) up to date. It polls
 * each seed in a thread of its own, and dials members from a thread pool if the
 * seeds disagree about them. The process need not have joined the network. Only
 * one thread may call these functions. */
#ifndef ROSTER_WATCH_H
#define ROSTER_WATCH_H

#include "core/registry/roster.h"
#include "io/transport/keys.h"

struct watch_options {
	struct keys *keys; /* The network keys; NULL if the network has none. */
	struct log *log;   /* Receives warnings. If NULL, they go to stderr. */
	/* Called when a member joins or dies. It runs under watch.mu, so it
	 * must only queue the event. NULL if the list is read just once. */
	roster_callback *changed;
	void *ctx;
	bool current; /* Report the members of the initial list as joins too. */
	bool quiet;   /* Suppresses the warnings about failing seeds. */
	/* Fetch only the list's version (watch_list_version), not its members.
	 */
	bool edition_only;
	/* If not NULL, ask only for members with this record's name or address.
	 * Such a watch is good for one reading only. */
	const struct member_record *only;
};

struct watch;

/* Creates a watch and starts its threads. The configuration is copied. Fails
 * with ERR_NOMEM or ERR_SYSTEM. */
[[nodiscard]] enum err watch_start(struct watch **out, const struct config *c,
				   const struct watch_options *o);
/* Applies new seeds and timeouts, and keeps the members. After ERR_NOMEM or
 * ERR_SYSTEM, some seeds are not asked until the next call. */
[[nodiscard]] enum err watch_configure(struct watch *w, const struct config *c);

enum watch_state { WATCH_READING, WATCH_READY, WATCH_NO_SEED };

/* Waits for the initial member list, at most until the deadline. A watch
 * without a `changed` callback waits only briefly for slow seeds once enough
 * others have answered. */
enum watch_state watch_wait(struct watch *w, int64_t deadline_ms);
/* Returns until when to wait for the other seeds, now that enough have answered
 * a question that was sent at `started_ms`. */
int64_t watch_straggler_deadline(int64_t started_ms);
/* Returns a static text that says why the member list may be incomplete, or
 * NULL. */
const char *watch_incomplete_reason(struct watch *w);
/* Whether enough seeds gave complete lists that no member can be missing. */
bool watch_is_list_complete(struct watch *w);
/* Returns a version number for the member list, which stays the same while the
 * same seeds answer and report no change. It is 0 if the list is uncertain, or
 * a seed is too old to report changes. */
uint64_t watch_list_version(struct watch *w);
size_t watch_for_each_member(struct watch *w, roster_callback *take, void *ctx);
/* For a list that is read once: returns whether a seed says that the run is a
 * daemon whose name belongs to another (R33). */
bool watch_is_not_holder(struct watch *w, const struct identity *id);
/* Stops the watch's threads and frees it. Accepts NULL. */
void watch_close(struct watch *w);

#endif
