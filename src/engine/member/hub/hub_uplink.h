/* Uses the round-trip times of the links to test whether this machine's uplink
 * is idle (R30). */
#ifndef MEMBER_HUB_UPLINK_H
#define MEMBER_HUB_UPLINK_H

#include "engine/member/hub/hub.h"

/* Returns whether the round-trip time of the new connection `fd` is close to
 * the shortest that some link has seen, which means that the uplink is not
 * congested. */
bool hub_uplink_is_idle(struct hub *h, int fd);
/* Returns the shortest round trip that TCP has seen on a link to a neighbor, or
 * INT64_MAX if there is no link. */
int64_t hub_nearest_ms(struct hub *h);

#endif
