/* The calls of a poster to the local daemon, for `peer post` and the library:
 * queuing posts or a file, and waiting for the collector's confirmation.
 *
 * A file is copied to the daemon in parts, and queued with one last call. The
 * daemon thus never opens a client's path, and a poster that fails queues
 * nothing. Each call is safe to repeat, so a poster outlasts a restart of its
 * daemon. Each also has a time limit of its own, so only time without progress
 * counts.
 *
 * The functions block, print nothing, and return an enum rpc_status. One thread
 * at a time uses a client. */
#ifndef CLIENT_POST_CLIENT_H
#define CLIENT_POST_CLIENT_H

#include "engine/gateway/rpc_request.h"
#include "io/settings/profile.h"

#include <stdatomic.h>

#define POST_NOT_REGULAR                                                      \
	"only a regular file can be posted; write a pipe or a folder to one " \
	"first"

/* What differs while the lines of a pipe are posted. Both functions get the
 * client's ctx. */
struct post_pipe {
	int call_ms; /* the longest call, as signals are checked in between */
	/* Appends the lines' arrival times, for the parameter `times`. It is
	 * called for each attempt. NULL if the lines have no times. */
	void (*write_times)(void *ctx, struct buf *out);
	/* Returns the time until which a failed call is repeated. */
	int64_t (*adjust_deadline)(void *ctx, int64_t end_ms);
};

/* The caller sets the fields up to `socket`, and zeroes the rest. */
struct post_client {
	const struct profile *profile;
	const char *name, *machine;
	bool has_files; /* use the queue of files, which is called NAME/ */
	int64_t wait_ms;
	/* Optional. Either flag ends a call; the second needs the first. */
	const atomic_bool *cancel[2];
	/* Optional. Gets FILE_COPYING or FILE_TRANSFERRING, and how many bytes
	 * of file_size are done. */
	void (*progress)(void *ctx, int stage, uint64_t done);
	const struct post_pipe *pipe; /* or NULL */
	void *ctx;
	/* Unless 0, the next call reports that a piped line of this size was
	 * skipped. That call has no data. */
	uint64_t gap;
	/* The allocated path of the daemon's control socket. If it is NULL, the
	 * next call looks for a daemon. */
	char *socket;

	/* The daemon's last answer. After a failure, its first line says
	 * why. */
	struct buf answer;
	bool is_uncertain; /* the failed call may have been carried out */
	int source_error;  /* the errno if the file itself is at fault, or 0 */
	uint64_t file_size;
};

void post_client_free(struct post_client *c);
/* Sets c->socket, without waiting for a daemon. */
int post_client_locate(struct post_client *c);
/* Repeats the call until it succeeds or is refused, or the time is up. */
int post_client_call(struct post_client *c, enum rpc_verb verb,
		     struct bytes data, const char *parameters);
/* Returns a number from the last answer, or 0. After queuing, "incarnation"
 * identifies the queue's file, and "seq" the post to wait for. */
uint64_t post_client_number(struct post_client *c, const char *field);
/* Makes `reason` the last answer, and returns `status`. */
int post_client_fail(struct post_client *c, int status, const char *reason);

/* Queues the file under the last component of its path. Needs has_files. */
int post_client_queue_file(struct post_client *c, const char *path);
/* Waits until the collector has handled the post `seq`. RPC_MISSING means that
 * no confirmation will come: the queue is gone, or the file was given up. */
int post_client_confirm(struct post_client *c, uint64_t incarnation,
			uint64_t seq);

#endif
