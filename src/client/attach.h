/* Finds a daemon of the same network on this machine, and introduces a client
 * to it. Blocks for two seconds at most for each daemon that does not answer.
 */
#ifndef CLIENT_ATTACH_H
#define CLIENT_ATTACH_H

#include "io/framed.h"
#include "io/options.h"

struct attach {
	const struct options *options;
	bool skip;   /* the history is not wanted */
	bool resumes; /* a subscription that started at since_ms */
	int64_t since_ms;
	int stop_fd; /* readable: wait no longer */
	struct framed conn;
	struct addr address; /* of the daemon in the network */
	uint16_t port;       /* in the name of the daemon's socket */
};

/* Prefers a daemon that has a neighbor. After ERR_NOT_FOUND, *why explains a
 * daemon that is there but of no use. */
enum err MUST_CHECK attach_daemon(struct attach *a, struct buf *why);
/* The same over a connection to a member in this process, which it takes over.
 */
bool attach_member(struct attach *a, int fd);

#endif
