/* Reads and writes values through this machine's daemon, for commands and the
 * library. Calls block, and reconnect if the daemon restarts. Not
 * thread-safe. */
#ifndef CLIENT_VALUE_CLIENT_H
#define CLIENT_VALUE_CLIENT_H

#include "engine/client/attach.h"
#include "io/log/log.h"
#include "wire/record.h"

struct value_client;

/* A readable stop_fd ends all calls; it may be -1. The profile's configuration
 * must outlive the client. Returns NULL when out of memory. */
struct value_client *value_client_new(const struct profile *o, int stop_fd);
void value_client_free(struct value_client *c); /* does nothing for NULL */
/* Lets read requests fall back to the daemon's read-only socket if this user
 * may not use the main one. Only [control] readable_keys are visible there, so
 * no write may depend on a list being complete. c may be NULL. */
void value_client_allow_read_only(struct value_client *c);
/* Calls `waiting` once, when the client first has to wait because no daemon is
 * running. Accepts NULL for c. */
void value_client_on_wait(struct value_client *c,
			  void (*waiting)(const void *ctx), const void *ctx);
/* Returns why the last call failed, where its status does not tell: EACCES if
 * its key is not readable, ENOTSUP if the daemon is too old, or 0. */
int value_client_error(const struct value_client *c);

/* Sends a request, and puts the encoded records of the answer into *out. The
 * profile's wait_ms limits the wait for the daemon and its answer, whatever
 * q.wait_ms says. */
struct value_result value_client_call(struct value_client *c,
				      struct msg_value_request q,
				      struct buf *out);

/* Returns the connection. If it is closed, the next call opens it again. */
struct attach *value_client_connection(struct value_client *c);
/* Makes later calls track a file transfer: progress restarts their timeout, and
 * bytes[0] and bytes[1] get the bytes done and the total. NULL turns tracking
 * off. */
void value_client_track_progress(struct value_client *c, uint64_t *bytes);
/* Waits for another answer to the last request. */
struct value_result value_client_await_reply(struct value_client *c,
					     struct buf *out);

/* Sets *found to whether any value's key matches the pattern, and stops reading
 * at the first match. Returns false if the request failed. */
bool value_client_any_key_matches(struct value_client *c, const char *pattern,
				  bool *found);

/* A callback that gets each changed record, and NULL after each batch of
 * changes. It returns whether to continue. */
typedef bool value_callback(void *ctx, const struct record *r);
/* Calls `take` with the current values, sorted, and then with each change, also
 * across restarts of the daemon. Returns VALUE_OK if `take` or stop_fd ended
 * it. After a failure, another call continues where this one stopped. Warnings
 * go to `log`, or to stderr if that is NULL. */
struct value_result value_client_follow(struct value_client *c,
					const char *filter,
					value_callback *take, void *ctx,
					struct log *log);

#endif
