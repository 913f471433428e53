/* Starts and stops a program's part in the network. bin/peer and the library
 * both run on it: as a client of the local daemon, or with a member of their
 * own, which starts and stops here as the daemon goes and comes.
 *
 *     runtime_open     chooses the role, and opens sockets and files
 *     runtime_start    starts the member's threads
 *     runtime_watch, poll, runtime_tend     the supervising thread's loop
 *     runtime_stop     leaves the network
 *     runtime_free
 *
 * One thread at a time calls these functions, and gets the calls. Errors are
 * ERR_CONFIG, those of endpoint_choose, or a failure of the system, with errno
 * for ERR_SYSTEM. *why gets the reason, in one line. */
#ifndef CLIENT_RUNTIME_H
#define CLIENT_RUNTIME_H

#include "engine/client/endpoint.h"
#include "engine/client/resume.h"
#include "io/transport/distance.h"

#define RUNTIME_FDS (ENDPOINT_FDS + 1)
#define RUNTIME_LEAVE_MS (1000 + distance_ms(3)) /* for a member to leave */

/* The pointers outlive the runtime. All functions but `notify` may be NULL. */
struct runtime_options {
	const struct profile *profile;
	struct sub *sub;
	struct log *log; /* or NULL */
	struct observer observer;
	struct resume_options resume; /* for since_last */
	const atomic_bool *cancel;    /* ends runtime_open; or NULL */
	bool uses_values;             /* see endpoint_options */
	void *ctx;

	/* Runs once the member has a port, but no thread. *why: see
	 * member_open. */
	enum err (*opened)(void *ctx, struct buf *why);
	/* Called when the member runs, but accepts no connection yet. */
	enum err (*started)(void *ctx);
	/* Called repeatedly while the member leaves; returns whether the
	 * program needs more time. In the last call, with `stopped`, the
	 * program ends its threads that use the member. */
	bool (*leaving)(void *ctx, bool stopped);

	/* As in struct endpoint_options. */
	void (*release)(void *ctx);
	void (*notify)(void *ctx, enum notice what, const char *text);
};

/* Zero-initialize it. */
struct runtime {
	struct member member; /* must be first */
	atomic_bool attached; /* the member does not run at present */
	struct endpoint *endpoint;
	struct resume *resume;     /* NULL without since_last */
	struct upkeep upkeep;      /* owns what member.config points to */
	struct node_options start; /* with the checkpoint, until the start */
	struct runtime_options o;
};

/* May wait for a daemon, and for name look-ups. Call runtime_free even after an
 * error. */
enum err MUST_CHECK runtime_open(struct runtime *r,
				 const struct runtime_options *o,
				 struct buf *why);
/* A readable stop_fd ends the waits for a daemon's answer; it may be -1. Call
 * runtime_stop even after an error. */
enum err MUST_CHECK runtime_start(struct runtime *r, int stop_fd,
				  struct buf *why);
/* Before and after each poll; the first returns its timeout. */
int runtime_watch(struct runtime *r, struct pollfd fds[RUNTIME_FDS]);
void runtime_tend(struct runtime *r, const struct pollfd fds[RUNTIME_FDS]);
/* Closes the connection, or has the member leave by the deadline. */
void runtime_stop(struct runtime *r, int64_t deadline_ms);
/* Writes the rest of the checkpoint, once the consumer has ended. */
void runtime_end_checkpoint(struct runtime *r);
/* Frees the runtime, and ends the checkpoint if it is still open. */
void runtime_free(struct runtime *r);

#endif
