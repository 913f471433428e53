/* A program's way into the network: through the daemon of its machine, or
 * through a member that the program runs itself. bin/peer and libseedpeer
 * publish and wait through this, so both follow the same rules.
 *
 * One thread makes, starts and frees it; the other functions are for any thread
 * that holds no lock. Deadlines are clock_ms times, INT64_MAX is none. */
#ifndef CLIENT_ENDPOINT_H
#define CLIENT_ENDPOINT_H

#include "member/publisher.h"

struct endpoint;

struct endpoint_options {
	/* Outlives the endpoint. Read: config, send, receive, topics, wait_ms,
	 * own_peer. */
	const struct options *options;
	/* A daemon serves these two as a member would. */
	struct sub *sub;
	struct observer observer;
	/* The daemon has stayed away, and no member could be started in its
	 * place. The endpoint goes on looking for one. Gets observer.ctx; may
	 * be NULL. */
	void (*stranded)(void *ctx);
	struct log *log; /* of the member that replaces a daemon; may be NULL */
};

/* NULL with errno. endpoint_attach comes next. */
struct endpoint *endpoint_new(const struct endpoint_options *o);
/* Connects to a daemon of the same network. ERR_NOT_FOUND: the caller has to
 * run a member. ERR_REFUSED: this user may use neither the daemon nor the key;
 * *why says what helps. */
enum err MUST_CHECK endpoint_attach(struct endpoint *e, struct buf *why);
/* own: the caller's running member, which outlives the endpoint; NULL when
 * attached. */
enum err MUST_CHECK endpoint_start(struct endpoint *e, struct member *own);
/* Ends all waits within 100 ms, with ERR_STOPPED. Safe in a signal handler.
 * Call it before the member leaves. */
void endpoint_stop(struct endpoint *e);
/* The subscription gets no more from a daemon. Idempotent. */
void endpoint_join(struct endpoint *e);
void endpoint_free(struct endpoint *e); /* joins; NULL is fine */

/* Publishes up to PUBLISH_MAX messages of at most [gossip] max_data bytes;
 * after an error the first *sent of them. Waits while too much is unconfirmed.
 * ERR_TIMEOUT: no neighbor for wait_ms meanwhile; ERR_STOPPED; ERR_NOMEM. */
enum err MUST_CHECK endpoint_send(struct endpoint *e, const struct line *v,
				  size_t n, size_t *sent);
/* The same wait for a caller that publishes through the member itself. */
enum err endpoint_keep_pace(struct endpoint *e, const struct line *v, size_t n);
/* Waits until a neighbor has all that was published. ERR_STOPPED; ERR_TIMEOUT
 * at the deadline, or, if there is none, after wait_ms without a neighbor. */
enum err MUST_CHECK endpoint_flush(struct endpoint *e, int64_t deadline_ms);
/* Messages that endpoint_send took and no daemon has published yet. */
uint64_t endpoint_unsent(struct endpoint *e);

/* Waits for a neighbor; a daemon counts as one. ERR_TIMEOUT after wait_ms;
 * ERR_STOPPED. */
enum err MUST_CHECK endpoint_wait_linked(struct endpoint *e);
bool endpoint_is_linked(struct endpoint *e);
/* Why it is not, to follow "no neighbor, ". Valid until this thread asks again.
 */
const char *endpoint_trouble(struct endpoint *e);
/* The subscription has all that neighbors announced. */
bool endpoint_is_current(struct endpoint *e);

/* The member in this process, or NULL while a daemon is used. */
struct member *endpoint_member(struct endpoint *e);
/* The port that names that daemon's sockets; 0: not connected to one. */
uint16_t endpoint_daemon(struct endpoint *e);
struct addr endpoint_daemon_address(struct endpoint *e); /* when attached */

#endif
