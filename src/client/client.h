/* A client of the local daemon (docs/local.md): one thread that keeps a
 * connection to a daemon, sends it the backlog, and passes its stream to a
 * subscription. Other threads publish and wait through these functions, holding
 * no lock. */
#ifndef CLIENT_CLIENT_H
#define CLIENT_CLIENT_H

#include "member/publisher.h"

struct client;

struct client_options {
	const struct options *options;
	const struct observer *observer;
	struct sub *sub;
	int64_t patience_ms;
	/* No daemon was found for so long: returns a
	 * connection to a member in this process, or -1. The client's thread
	 * calls it. */
	int (*own_member)(void *ctx);
	void *ctx;
};

struct client_state {
	bool connected;
	uint16_t port; /* of the daemon; 0: none */
	struct addr address;
	bool full;    /* the backlog */
	uint64_t added, confirmed, unsent; /* messages */
	int64_t heard_ms;                  /* the last frame from the daemon */
};

struct client *client_new(const struct client_options *o); /* NULL with errno */
/* Before the start; see attach_daemon. */
enum err MUST_CHECK client_attach(struct client *c, struct buf *why);
enum err MUST_CHECK client_start(struct client *c);
void client_join(struct client *c); /* ends the thread; idempotent */
void client_free(struct client *c);

/* Adds to the backlog, without waiting. */
enum err MUST_CHECK client_send(struct client *c, const struct line *v,
				size_t n, size_t *sent);
/* False at the deadline, if fewer messages are confirmed. */
bool client_wait_confirmed(struct client *c, uint64_t count,
			   int64_t deadline_ms);
struct client_state client_state(struct client *c);

#endif
