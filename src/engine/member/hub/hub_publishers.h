/* Tells `deploy rekey --edge` which machines publish. Any thread that holds no
 * lock. */
#ifndef MEMBER_HUB_PUBLISHERS_H
#define MEMBER_HUB_PUBLISHERS_H

#include "engine/member/hub/hub.h"

/* Appends the runs that have published in the last `age_ms`, in the format of
 * core/publishers.h. */
void hub_list_publishers(struct hub *h, int64_t age_ms, struct buf *out);

#endif
