/* Uses the values of this machine's daemon, for commands and the library. Its
 * calls block, and connect again if the daemon restarts. One thread at a time.
 */
#ifndef CLIENT_VALUE_CLIENT_H
#define CLIENT_VALUE_CLIENT_H

#include "engine/client/attach.h"
#include "io/log/log.h"
#include "wire/record.h"

struct value_client;

/* A readable stop_fd ends all calls; it may be -1. The profile's configuration
 * must outlive the client. Returns NULL when out of memory. */
struct value_client *value_client_new(const struct profile *o, int stop_fd);
void value_client_free(struct value_client *c); /* accepts NULL */
/* Lets gets, lists and followers use [control] readable_keys if the daemon
 * denies this user. A list may then lack keys, so no write may depend on it.
 * Accepts NULL. */
void value_client_allow_limited(struct value_client *c);
/* Calls `waiting` once, when the client first has to wait because no daemon is
 * running. Accepts NULL for c. */
void value_client_on_wait(struct value_client *c,
			  void (*waiting)(const void *ctx), const void *ctx);
/* Returns why the last call failed, where its status does not tell: EACCES if
 * its key is not readable, ENOTSUP if the daemon is too old for files, or 0. */
int value_client_error(const struct value_client *c);

/* Sends a request, and waits for the daemon and its answer for the profile's
 * wait_ms, not the request's. Puts the records into `out`, as values_read. */
struct value_result value_client_call(struct value_client *c,
				      struct msg_value_request q,
				      struct buf *out);

/* Returns the connection. If it is closed, the next call opens it again. */
struct attach *value_client_link(struct value_client *c);
/* Makes later calls count only time without progress, and store `held` and
 * `size` of their replies in bytes[0] and bytes[1]. NULL ends that. */
void value_client_track(struct value_client *c, uint64_t *bytes);
/* Waits for another answer to the last request. */
struct value_result value_client_await(struct value_client *c, struct buf *out);

/* Asks whether the key of any value matches, and stops reading at the first.
 * Returns false if the request failed. */
bool value_client_probe(struct value_client *c, const char *pattern,
			bool *found);

/* Receives each change, and NULL after a group. Returns whether to continue. */
typedef bool value_taker(void *ctx, const struct record *r);
/* Passes on the current values, sorted, and then their changes, also across
 * restarts of the daemon. Returns VALUE_OK if it was ended. After a
 * failure, another call continues where this one stopped. Warnings go to the
 * log, or to stderr if that is NULL. */
struct value_result value_client_follow(struct value_client *c,
					const char *filter, value_taker *take,
					void *ctx, struct log *log);

#endif
