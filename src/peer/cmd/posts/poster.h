/* The calls of `peer post` to the local daemon. Only the main thread makes
 * them. The int results are an enum rpc_status. */
#ifndef PEER_POSTER_H
#define PEER_POSTER_H

#include "engine/gateway/rpc_request.h"
#include "io/settings/options.h"
#include "peer/cmd/posts/post_input.h"

struct poster {
	const struct options *options;
	struct post_input *input; /* NULL unless stdin is being read */
	char *socket; /* the path of the daemon's control socket, or NULL */
	/* The daemon's last answer. After a failure, its first line says
	 * why. */
	struct buf answer;
	/* The id of the queue file that took the first post; 0 until then. */
	uint64_t incarnation;
	int64_t call_ms[2]; /* how long the last two calls with lines took */
	bool is_uncertain;  /* the failed call may have been carried out */
	bool has_warned;
	/* Lines are sent with their arrival times. Off for a regular file. */
	bool sends_times;
	uint64_t file_size; /* the size of the source of --file */
};

int poster_locate_daemon(struct poster *p);
/* Repeats the call until it succeeds or is refused, or the time is up. */
int poster_call(struct poster *p, enum rpc_verb verb, struct bytes data,
		const char *parameters);
/* Returns a number from the last answer, or 0. */
uint64_t poster_number(struct poster *p, const char *field);
/* Makes `reason` the last answer, and returns `status`. */
int poster_fail(struct poster *p, int status, const char *reason);
void poster_print_reason(struct poster *p, const char *prefix);

#endif
