/* Backpressure: publishers and forwarding threads wait, with node.mu free,
 * until neighbors have taken what they were sent. */
#include "engine/member/hub/hub_impl.h"

#include "io/net/sock.h"
#include "io/os/clock.h"

#include <sys/param.h>

#define PROGRESS_MS 50 /* between looks at what a trailing link has moved */

/* Returns the backlog above which a thread waits for that link.
 *
 * For a reader that is three eighths of an outbox. Above it must fit one batch
 * (128 KiB) of each of twelve readers, and 1 MiB of answers. Publishers wait
 * sooner, so that messages are held back where they are made. The core keeps
 * the backlog of a trailing link from growing, unless it lacks too many runs.
 */
static size_t high_of(const struct hub *h, uint8_t slot, bool forwards)
{
	const struct config_gossip *c = &h->me->config->gossip;
	size_t high = forwards ? c->outbox_max / 8 * 3 : c->outbox_high;

	if ((h->trailing & link_bit(slot)) != 0)
		return MAX(high, c->outbox_max / 4 * 3);
	return high;
}

/* --- for trailing neighbors -------------------------------------------- */

static void note_slow_locked(struct hub *h, struct link *l, struct work *w)
	NEEDS(h->mu)
{
	struct event ev = { .kind = EV_SLOW, .link = l->slot };

	ev.sent = link_sent(l);
	hub_step_locked(h, &ev, w);
}

/* Returns node_hold_ms after the latest progress. `from` may be NULL. */
static int64_t hold_ms(struct hub *h, const struct link *from)
{
	link_set links;
	int64_t until_ms;
	struct work w;

	hub_begin(h, &w);
	links = node_trailing(h->node);
	if (from != NULL) /* its progress would wait for this very thread */
		links &= (link_set)~link_bit(from->slot);
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		if ((links & link_bit(i)) != 0 && h->links[i] != NULL)
			note_slow_locked(h, h->links[i], &w);
	until_ms = h->stopping ? 0 : node_hold_ms(h->node, links, from != NULL);
	hub_done(h, &w);
	return until_ms;
}

static void wait_trailing(struct hub *h, const struct link *from,
			  int64_t deadline_ms)
{
	while (h->trailing != 0) {
		int64_t until_ms = hold_ms(h, from), now_ms = clock_ms();

		until_ms = MIN(until_ms, deadline_ms);
		if (until_ms <= now_ms)
			return;
		until_ms = MIN(until_ms, now_ms + PROGRESS_MS);
		mutex_lock(&h->mu);
		while (node_hold_ms(h->node, (link_set)h->trailing,
				    from != NULL) > clock_ms() &&
		       cond_wait_until(&h->changed, &h->mu, until_ms))
			;
		mutex_unlock(&h->mu);
	}
}

/* Tells whether another link could take more. None can on a full uplink (R30).
 */
static bool has_other_link_locked(struct hub *h, const struct link *slow)
	NEEDS(h->mu)
{
	for (unsigned i = 0; i < LINK_SLOTS; i++) {
		struct link *l = h->links[i];

		if (l != NULL && l != slow && !l->behind &&
		    (h->trailing & 1u << i) == 0 &&
		    link_backlog(l) <= high_of(h, l->slot, false) &&
		    !sock_flow(l->fd).queued)
			return true;
	}
	return false;
}

/* Lets a slow link trail if somebody could go faster: this machine if it
 * `forwards`, or another neighbor. */
static void let_trail(struct hub *h, struct link *l, bool forwards)
{
	struct work w;

	if (!link_is_slow(l, SLOW_SPAN_MS, FAST_BYTES_PER_MS))
		return;
	hub_begin(h, &w);
	if (l->slot != LINK_NONE && (forwards || has_other_link_locked(h, l)))
		note_slow_locked(h, l, &w);
	hub_done(h, &w);
}

/* --- for room ---------------------------------------------------------- */

/* Tells whether the link's backlog is too long. */
static bool is_full_locked(struct hub *h, struct link *l, bool forwards)
	NEEDS(h->mu)
{
	return l->slot != LINK_NONE && !l->behind &&
	       link_backlog(l) > high_of(h, l->slot, forwards);
}

/* Marks those links of w as congested that are still full. */
static void give_up_on(struct hub *h, const struct work *w, bool forwards)
{
	struct work after;
	link_set full = 0;

	hub_begin(h, &after);
	for (size_t i = 0; i < w->n; i++)
		if (is_full_locked(h, w->touched[i], forwards))
			full |= link_bit(w->touched[i]->slot);
	hub_full_locked(h, full, &after);
	hub_done(h, &after);
}

/* Waits until the link has room or trails. Returns false after forward_wait
 * without progress, or at the deadline. */
static bool wait_link(struct hub *h, struct link *l, int64_t *since_ms,
		      int64_t deadline_ms, bool forwards)
{
	int64_t stall_ms = h->me->config->gossip.forward_wait_ms;
	size_t high = high_of(h, LINK_NONE, forwards);

	while (!l->behind && link_backlog(l) > high) {
		int64_t until_ms = MIN(clock_ms() + SLOW_SPAN_MS, deadline_ms);

		mutex_lock(&h->mu);
		high = high_of(h, l->slot, forwards);
		mutex_unlock(&h->mu);
		if (link_wait_room(l, high, *since_ms, stall_ms, until_ms)) {
			let_trail(h, l, forwards);
			return true;
		}
		if (clock_ms() < until_ms || until_ms == deadline_ms)
			return false;
		/* A thread that wakes this late was stopped or starved, which
		 * says nothing about the link. */
		if (clock_ms() - until_ms > stall_ms)
			*since_ms = clock_ms();
		let_trail(h, l, forwards);
	}
	return true;
}

/* Progress extends the wait, because a neighbor that takes bytes costs less
 * than one that has to ask for every message. Peers that wait for each other in
 * a circle all stop after forward_wait, and a congested link is not waited for
 * again until it has drained. `from` is the link of a reader, or NULL. */
static void wait_room(struct hub *h, struct work *w, const struct link *from,
		      int64_t deadline_ms)
{
	int64_t since_ms = clock_ms(); /* stalls are waited out together */
	bool room = true;

	for (size_t i = 0; i < w->n; i++)
		room &= wait_link(h, w->touched[i], &since_ms, deadline_ms,
				  from != NULL);
	if (!room)
		give_up_on(h, w, from != NULL);
	if (from == NULL || w->delivered)
		wait_trailing(h, from, deadline_ms);
}

void hub_wait_forwarded(struct hub *h, struct work *w)
{
	wait_room(h, w, w->subject, clock_ms() + h->me->config->gossip.slow_ms);
}

void hub_wait_room(struct hub *h)
{
	struct work w;

	hub_begin(h, &w);
	for (unsigned i = 0; i < LINK_SLOTS; i++)
		if ((h->published_to & 1u << i) != 0 && h->links[i] != NULL)
			work_touch(&w, h->links[i]);
	hub_end(h, &w);
	wait_room(h, &w, NULL,
		  clock_ms() + h->me->config->gossip.publish_wait_ms);
	work_release(&w);
}

bool hub_has_room(struct hub *h)
{
	bool room = true;

	mutex_lock(&h->mu);
	for (unsigned i = 0; i < LINK_SLOTS; i++)
		if ((h->published_to & 1u << i) != 0 && h->links[i] != NULL)
			room &= !is_full_locked(h, h->links[i], false);
	mutex_unlock(&h->mu);
	return room && (h->trailing == 0 || hold_ms(h, NULL) <= clock_ms());
}
