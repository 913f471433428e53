#include "member/hub_values.h"

#include "io/os/clock.h"
#include "member/hub_impl.h"
#include "member/seeds.h"

#define START_MS 3000 /* the longest wait for the first exchange */

struct value_table *hub_lock_values(struct hub *h) UNCHECKED
{
	mutex_lock(&h->mu);
	return node_values(h->node);
}

void hub_unlock_values(struct hub *h) UNCHECKED
{
	mutex_unlock(&h->mu);
}

void hub_spread_values(struct hub *h)
{
	hub_step(h, &(struct event){ .kind = EV_VALUES });
}

void hub_observe_values(struct hub *h, void (*changed)(void *ctx), void *ctx)
{
	mutex_lock(&h->mu);
	h->on_values = (struct turn){ changed, ctx };
	mutex_unlock(&h->mu);
}

/* A new machine that is cut off counts as single for its messages. Only the
 * seeds can tell that it misses no values. */
struct value_outlook hub_value_outlook(struct hub *h)
{
	bool single = hub_outlook(h).single;
	struct value_outlook o;
	int64_t age_ms;

	mutex_lock(&h->mu);
	o = node_value_outlook(h->node);
	o.single = single;
	o.alone = single && h->settled &&
		  seeds_company(h->me->seeds) == COMPANY_NONE;
	age_ms = h->started_ms != 0 ? clock_ms() - h->started_ms : 0;
	o.starting =
		!o.informed && !o.alone &&
		age_ms < (o.awaiting || !h->settled ? START_MS : HUB_ALONE_MS);
	mutex_unlock(&h->mu);
	return o;
}
