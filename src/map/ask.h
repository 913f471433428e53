/* One question to one daemon: Look, or what an older version understands.
 * Blocks; any thread. */
#ifndef MAP_ASK_H
#define MAP_ASK_H

#include "config/config.h"
#include "io/os/waker.h"
#include "io/transport/greeting.h"
#include "wire/message.h"

/* What came of it. Counted: pictures share it under the lock of their survey.
 */
struct answer {
	unsigned refs;
	enum err e;        /* of anything but ERR_OK there is no reply */
	struct addr who;   /* that was asked last; of a seed one of several */
	int64_t at_us;     /* clock_us when it ended */
	int64_t rtt_us;    /* of the question alone */
	int64_t wall_ms;   /* our clock when it came */
	uint64_t deaf_run; /* its incarnation, if it does not know Look */
	struct message reply; /* a View; without a version it is an old daemon's
			       */
};

struct question {
	const struct greeting *to_peers, *to_seeds;
	const struct addr *from; /* that of the daemon, as its links have */
	const struct msg_look *what;
	uint64_t deaf_run; /* that of the last answer: no Look is sent, which it
			    * would count and log as one more it cannot read */
	struct waker *waker;
};

/* With one reference; NULL: no memory. */
struct answer *ask_peer(const struct question *q, const struct addr *to);
/* At each address of its name, until one answers. */
struct answer *ask_seed(const struct question *q,
			const struct config_seed *seed);
/* One that needs no question. Takes over the reply's memory. */
struct answer *answer_own(const struct message *reply);
struct answer *answer_hold(struct answer *a); /* NULL is fine */
void answer_release(struct answer *a);        /* likewise */
/* It was connected, or should have been, and said nothing. */
bool answer_is_silence(const struct answer *a);

#endif
