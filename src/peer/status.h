/* Serves a peer's HTTP pages: status, metrics, health, map and API. */
#ifndef PEER_STATUS_H
#define PEER_STATUS_H

#include "peer/peer.h"

/* From now on p->http, if there is one, answers. After all other parts have
 * started; ERR_SYSTEM with errno. */
enum err MUST_CHECK peer_http_start(struct peer *p);

#endif
