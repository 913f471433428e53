/* Tests through the links whether this machine's uplink is idle (R30). */
#ifndef MEMBER_HUB_UPLINK_H
#define MEMBER_HUB_UPLINK_H

#include "engine/member/hub/hub.h"

/* Tells whether a new connection is about as prompt as some link at its best.
 */
bool hub_uplink_is_idle(struct hub *h, int fd);

#endif
