/* --list: asks each seed for its list. It needs no peer. */
#ifndef PEER_CMD_LIST_H
#define PEER_CMD_LIST_H

#include "io/settings/options.h"
#include "io/transport/greeting.h"
#include "wire/message.h"

/* Of --list: what a seed answers to "whom do you know?". */
struct seed_answer {
	enum err e;
	int error;            /* errno of ERR_SYSTEM */
	struct addr who;      /* asked last; none: its name is not known */
	struct message reply; /* the Peer List of ERR_OK: to be cleared */
};

/* Asks all seeds of c at the same time, so that silent ones cost one time-out
 * together; v has room for each. */
void list_ask_seeds(const struct config *c, const struct greeting *g,
		    const struct addr *from, struct seed_answer *v);

/* Adds the output of --list to *b, and a warning, if any, to *notice. Returns
 * the exit status. Any thread. */
int list_format(const struct config *c, struct keys *keys, bool json,
		struct buf *b, struct buf *notice);
/* The same with the warning on stderr. */
int list_command(const struct options *o, struct keys *keys, struct buf *b);

#endif
