/* The map of the network (map/map.h): what it needs of a peer, and where
 * messages went, for people and for --trace. */
#ifndef PEER_MAP_HOST_H
#define PEER_MAP_HOST_H

#include "peer/peer.h"

/* p->map, which costs nothing until somebody looks. */
enum err MUST_CHECK peer_network_start(struct peer *p);

/* The way of a message by its id or the beginning of it, as `get` takes it. An
 * exit status; on anything but EXIT_DONE *out says why. Waits for the answers
 * of other peers; any thread that holds no lock. */
int tracer_show(struct peer *p, const char *hex, size_t digits, bool json,
		struct buf *out);
/* The same of one that was just published. */
int tracer_follow(struct peer *p, const struct range *said, bool json,
		  struct buf *out);

#endif
