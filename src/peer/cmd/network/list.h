/* Implements --list, which asks each seed for its peer list without joining the
 * network. */
#ifndef PEER_CMD_LIST_H
#define PEER_CMD_LIST_H

#include "io/settings/options.h"
#include "io/transport/greeting.h"
#include "wire/message.h"

/* One seed's reply to Get Peer List. */
struct seed_answer {
	enum err e;
	int error; /* the errno, if `e` is ERR_SYSTEM */
	/* The last address tried; zero if the seed's name did not resolve. */
	struct addr who;
	/* Valid if `e` is ERR_OK. The caller frees it with message_clear. */
	struct message reply;
	uint64_t edges; /* those that it lists, and that `reply` omits */
};

/* Asks all seeds of c in parallel, so that silent ones share one timeout. v has
 * an element for each seed. `with_edges` costs a second request. */
void list_ask_seeds(const struct config *c, const struct greeting *g,
		    const struct addr *from, bool with_edges,
		    struct seed_answer *v);

/* Adds the output of --list to *b, and a warning, if any, to *notice. Returns
 * the exit status. Any thread. */
int list_format(const struct config *c, struct keys *keys, bool json,
		struct buf *b, struct buf *notice);
/* Calls list_format, and prints the warning on stderr. */
int list_command(const struct options *o, struct keys *keys, struct buf *b);

#endif
