/* The client side of the protocol with a daemon (docs/protocol.md): sends it
 * the backlog, and passes its stream to a subscription. It outlives its
 * connections. One thread connects and calls client_tend; others publish and
 * wait, holding no lock. */
#ifndef CLIENT_CLIENT_H
#define CLIENT_CLIENT_H

#include "engine/client/attach.h"
#include "engine/member/publisher.h"

#include <poll.h>

#define CLIENT_FDS 2

struct client;

struct client_state {
	bool connected;
	uint16_t port;   /* of the last daemon; 0: none */
	bool full;       /* the backlog is full */
	bool queued;     /* the last acknowledgement was by a journal alone */
	bool awaited;    /* but a distant neighbor may still answer */
	bool strips_ttl; /* the connected daemon is too old for TTLs */
	bool blocked;    /* the backlog has a TTL, and so is held back */
	/* when the daemon last said that it awaits a neighbor */
	int64_t held_ms;
	/* Message counts, as in struct backlog. `unsent` counts those that no
	 * daemon can have received. */
	uint64_t added, confirmed, abandoned, unsent;
};

enum client_news {
	CLIENT_FINE,
	CLIENT_SILENT, /* the daemon has just exceeded [liveness] timeout */
	CLIENT_CLOSED
};

/* Uses config, sub and observer of `program`. NULL with errno. */
struct client *client_new(const struct member *program);
void client_free(struct client *c);

/* Returns the connection, for attach.h to open. Call client_begin next. */
struct attach *client_link(struct client *c);
void client_begin(struct client *c);
/* Queues what is due and fills in the descriptors. Returns poll's timeout. */
int client_watch(struct client *c, struct pollfd fds[CLIENT_FDS]);
enum client_news client_tend(struct client *c,
			     const struct pollfd fds[CLIENT_FDS]);
/* Asks the daemon to close the connection, after its last receipts. */
void client_hang_up(struct client *c);
/* Closes the connection without reading those receipts, so the daemon may still
 * publish messages that it was sent. */
void client_close(struct client *c);

/* Works like a poll of events_fd, but may return early; see client/input.h. */
int client_wait_event(struct client *c, int events_fd, int timeout_ms);

/* Adds to the backlog, without waiting. ERR_VERSION: see strips_ttl. */
enum err MUST_CHECK client_send(struct client *c, const struct line *v,
				size_t n, size_t *sent);
bool client_is_full(const struct client *c); /* as of the last client_send */
/* Waits until `count` messages are confirmed. Returns false at the deadline. */
bool client_wait_confirmed(struct client *c, uint64_t count,
			   int64_t deadline_ms);
struct client_state client_state(struct client *c);

#endif
