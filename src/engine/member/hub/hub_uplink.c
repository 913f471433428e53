#include "engine/member/hub/hub_uplink.h"

#include "engine/member/hub/hub_impl.h"
#include "io/net/sock.h"

#include <sys/param.h>

/* Two sockets are compared, because an idle link has no recent round-trip time,
 * and a new connection has no baseline from an idle uplink. */
bool hub_uplink_is_idle(struct hub *h, int fd)
{
	bool idle = false;

	mutex_lock(&h->mu);
	for (unsigned i = 0; i < LINK_SLOTS && !idle; i++)
		idle = h->links[i] != nullptr &&
		       sock_is_unhindered(fd, h->links[i]->fd);
	mutex_unlock(&h->mu);
	return idle;
}

int64_t hub_nearest_ms(struct hub *h)
{
	int64_t least_ms = INT64_MAX;

	mutex_lock(&h->mu);
	for (unsigned i = 0; i < LINK_SLOTS; i++)
		if (h->links[i] != nullptr)
			least_ms =
				MIN(least_ms, sock_least_ms(h->links[i]->fd));
	mutex_unlock(&h->mu);
	return least_ms;
}
