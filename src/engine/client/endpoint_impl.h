/* Shared by endpoint.c, which publishes and waits, and supervisor.c, which
 * changes between client and member. */
#ifndef CLIENT_ENDPOINT_IMPL_H
#define CLIENT_ENDPOINT_IMPL_H

#include "engine/client/burst.h"
#include "engine/client/client.h"
#include "engine/client/endpoint.h"

/* Where messages are published. It changes only while no thread holds it. */
struct route {
	struct member *member; /* NULL: none runs */
	/* True: through the member itself. False: through the client, which is
	 * connected to a daemon, or to a member that took over its backlog. */
	bool direct;
	unsigned number; /* grows with each change */
};

struct endpoint {
	struct endpoint_options o;
	struct member *me; /* o.upkeep->me */
	struct client *client;
	struct burst *burst;
	atomic_bool congested; /* a neighbor's queue or the backlog was full */
	_Atomic enum role role;
	_Atomic int64_t role_ms;   /* since when it has that role */
	_Atomic uint64_t reported; /* abandoned messages already reported */
	atomic_bool stopped;
	atomic_bool gave_up; /* on a daemon, and has not warned of it */
	/* Published directly since the last complete acknowledgement: */
	_Atomic uint64_t ahead_messages, ahead_bytes;
	_Atomic int64_t ask_ms;

	struct mutex mu; /* route.mu */
	struct cond changed;
	struct route route;
	unsigned holders;
	atomic_bool frozen; /* new holders wait */

	/* Owned by the supervising thread: */
	struct local *local; /* the member's end of the client's connection */
	int stop_fd;
	bool started, ending;
	bool warned;           /* of an ignored setting */
	int64_t unreserved_ms; /* the last check with nothing withheld */
	int64_t look_ms;       /* when to decide again */
	int64_t retry_ms;      /* after a failed join */
};

/* Blocks new holders of the route, and waits for the current ones until the
 * deadline. Returns false if one remains. Call route_thaw either way. */
bool route_freeze(struct endpoint *e, int64_t deadline_ms);
void route_thaw(struct endpoint *e);
/* Lets standbys acknowledge once the daemon's grace period or limit_ms has
 * passed. Returns when that is due, or INT64_MAX. */
int64_t route_await_daemon(struct endpoint *e, int64_t limit_ms);
/* The burst's sink. */
enum err route_publish(void *endpoint, const struct line *v, size_t n,
		       size_t *sent);
/* Appends the path of the daemon's socket, with `*` for an unknown port. */
void endpoint_name_socket(struct endpoint *e, struct buf *out);

#endif
