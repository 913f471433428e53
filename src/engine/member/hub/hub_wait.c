/* Waiting, with node.mu free: until neighbors have taken what they were sent,
 * for a neighbor, and for answers. */
#include "engine/member/hub/hub_impl.h"

#include "io/os/clock.h"

#include <string.h>

/* --- for room ---------------------------------------------------------- */

/* Those of w that are more than high behind, still. */
static void give_up_on(struct hub *h, const struct work *w, size_t high)
{
	struct work after;
	link_set full = 0;

	hub_begin(h, &after);
	for (size_t i = 0; i < w->n; i++) {
		struct link *l = w->touched[i];

		if (l->slot != LINK_NONE && !atomic_load(&l->behind) &&
		    link_backlog(l) > high)
			full |= (link_set)(1u << l->slot);
	}
	hub_full_locked(h, full, &after);
	hub_done(h, &after);
}

/* Waits until at most `high` bytes are left on each (link_wait_room), and gives
 * up on those that did not make it. */
static void wait_room(struct hub *h, struct work *w, size_t high,
		      int64_t stall_ms, int64_t bound_ms)
{
	int64_t begun = clock_ms(); /* of all: stalls are waited out together */
	bool room = true;

	for (size_t i = 0; i < w->n; i++)
		if (!atomic_load(&w->touched[i]->behind) &&
		    !link_wait_room(w->touched[i], high, begun, stall_ms,
				    begun + bound_ms))
			room = false;
	if (!room)
		give_up_on(h, w, high);
}

/* Flow: a reader waits for who takes what it forwards.
 *
 * High is three eighths of an outbox. Above it must fit what still comes when
 * nobody waited in vain: one batch (128 KiB) of each of twelve readers and 1
 * MiB of answers. And it is more than outbox_high, where publishers wait:
 * messages are held back where they are made rather than on their way. Progress
 * extends the wait: a neighbor that takes bytes, however busy its machine, is
 * worth more than one that has to ask for every message. Only forward_wait
 * without a byte ends it, and slow_ms whatever happens. It cannot last: peers
 * that wait for each other in a circle all end after forward_wait, and a link
 * that was given up is not waited for again until it drained. */
void hub_wait_forwarded(struct hub *h, struct work *w)
{
	const struct config_gossip *c = &h->me->config->gossip;

	wait_room(h, w, c->outbox_max / 8 * 3, c->forward_wait_ms, c->slow_ms);
}

void hub_wait_room(struct hub *h)
{
	const struct config_gossip *c = &h->me->config->gossip;
	struct work w;

	hub_begin(h, &w);
	for (unsigned i = 0; i < LINK_SLOTS; i++)
		if ((h->published_to & 1u << i) != 0 && h->links[i] != NULL)
			work_touch(&w, h->links[i]);
	hub_end(h, &w);
	wait_room(h, &w, c->outbox_high, c->forward_wait_ms,
		  c->publish_wait_ms);
	work_release(&w);
}

bool hub_has_room(struct hub *h)
{
	bool room = true;

	mutex_lock(&h->mu);
	for (unsigned i = 0; i < LINK_SLOTS; i++) {
		struct link *l = h->links[i];

		if ((h->published_to & 1u << i) != 0 && l != NULL &&
		    !atomic_load(&l->behind))
			room &= link_backlog(l) <=
				h->me->config->gossip.outbox_high;
	}
	mutex_unlock(&h->mu);
	return room;
}

/* --- for neighbors ---------------------------------------------------- */

bool hub_wait_neighbor(struct hub *h, int64_t deadline_ms)
{
	bool there;

	mutex_lock(&h->mu);
	while (!h->stopping && node_neighbor_count(h->node) == 0)
		if (!cond_wait_until(&h->changed, &h->mu, deadline_ms))
			break;
	there = !h->stopping && node_neighbor_count(h->node) > 0;
	mutex_unlock(&h->mu);
	return there;
}

void hub_wait_settled(struct hub *h, int64_t deadline_ms)
{
	mutex_lock(&h->mu);
	while (!h->stopping && !h->settled)
		if (!cond_wait_until(&h->changed, &h->mu, deadline_ms))
			break;
	mutex_unlock(&h->mu);
}

/* An earlier question that is still open becomes this one. */
uint64_t hub_ask_taken(struct hub *h)
{
	struct event ev = { EV_SYNC, .accept_standbys = !h->me->awaits_daemon };
	struct work w;
	uint64_t seq;

	hub_begin(h, &w);
	seq = node_next_seq(h->node) - 1;
	hub_step_locked(h, &ev, &w);
	hub_done(h, &w);
	return seq;
}

bool hub_wait_taken(struct hub *h, uint64_t seq, int64_t deadline_ms)
{
	bool taken;

	mutex_lock(&h->mu);
	while (!(taken = node_outlook(h->node).taken >= seq) && !h->stopping)
		if (!cond_wait_until(&h->changed, &h->mu, deadline_ms))
			break;
	mutex_unlock(&h->mu);
	return taken;
}

/* --- for a message that was asked for ---------------------------------- */

static enum err wait_found_locked(struct hub *h, uint64_t before,
				  const struct hash *id, struct slice *found)
	NEEDS(h->mu)
{
	while (h->finds == before ||
	       memcmp(&h->found_id, id, sizeof *id) != 0) {
		if (h->stopping)
			return ERR_STOPPED;
		before = h->finds;
		cond_wait(&h->changed, &h->mu); /* the node has the deadline */
	}
	if (h->found.batch == NULL)
		return ERR_NOT_FOUND;
	*found = h->found;
	batch_hold(found->batch);
	return ERR_OK;
}

/* Asks the neighbors. One question at a time: only the last answer is kept. */
static enum err ask(struct hub *h, const struct hash *id, struct slice *found)
{
	const struct event ev = { .kind = EV_FIND, .find = *id };
	uint64_t before;
	enum err e;

	mutex_lock(&h->mu);
	while (h->finding && !h->stopping)
		cond_wait(&h->changed, &h->mu);
	h->finding = true;
	before = h->finds;
	mutex_unlock(&h->mu);
	hub_step(h, &ev);
	mutex_lock(&h->mu);
	e = wait_found_locked(h, before, id, found);
	h->finding = false;
	cond_broadcast(&h->changed);
	mutex_unlock(&h->mu);
	return e;
}

enum err hub_find(struct hub *h, const char *hex, size_t digits,
		  struct slice *found, struct hash *id)
{
	bool several = false, here;

	mutex_lock(&h->mu);
	here = node_find(h->node, hex, digits, found, id, &several) && !several;
	if (here)
		batch_hold(found->batch);
	mutex_unlock(&h->mu);
	if (here)
		return ERR_OK;
	if (several)
		return ERR_RANGE;
	return hash_parse(hex, digits, id) ? ask(h, id, found) : ERR_NOT_FOUND;
}
