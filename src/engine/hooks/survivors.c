#include "engine/hooks/survivors.h"

#include "core/consumer/replay.h"

#include <stdlib.h>
#include <sys/param.h>

#define DIALS 3 /* how many former neighbors are dialed */
/* After the last dial, the wait for former neighbors to announce their
 * messages. */
#define DIAL_WAIT_MS 1000

struct survivors {
	struct hub *hub;
	/* These three range sets are loaded at the start, and never change. */
	struct buf handled;
	struct buf replayable; /* handled messages that may still run again */
	/* The peer processes known before the restart, each as the range 1 to
	 * 1. */
	struct buf runs;

	struct checkpoint neighbors, retired;
	struct addr former[DIALS]; /* the most recent neighbors */
	size_t former_count, dialed;
	int64_t dialing_ms; /* when a dial was last pending */
	bool decided;       /* unannounced messages need no more retiring */
	struct identity saved[LINK_SLOTS];
	size_t saved_count;

	struct mutex mu; /* survivors.mu; guards the fields below */
	/* For each replayable range, the part that survivors have announced. */
	struct span *announced;
	/* Whether a survivor, or another peer, has announced a replayable
	 * message. */
	bool by_survivor, by_other;
};

static const struct range *ranges_of(const struct buf *set, size_t *n)
{
	*n = set->len / sizeof(struct range);
	return (const void *)set->data;
}

/* --- the messages that neighbors announce --- */

static void extend_span(struct span *s, const struct range *limit,
			const struct range *r)
{
	uint64_t first = MAX(r->first, limit->first);

	s->first = s->first == 0 ? first : MIN(s->first, first);
	s->last = MAX(s->last, MIN(r->last, limit->last));
}

/* Notes which replayable messages a neighbor announces. Runs under node.mu. */
static void on_inventory(void *ctx, const struct identity *neighbor,
			 const struct range_list *list)
{
	struct survivors *s = ctx;
	bool survivor =
		range_set_has(&s->runs, &(struct range){ *neighbor, 1, 1 });
	size_t n;
	const struct range *v = ranges_of(&s->replayable, &n);

	mutex_lock(&s->mu);
	for (const struct range *r = list->v; r < list->v + list->n; r++) {
		size_t i = range_set_seek(&s->replayable, r);

		for (; i < n && range_compare(&v[i], r) == 0; i++) {
			s->by_survivor |= survivor;
			s->by_other |= !survivor;
			if (survivor)
				extend_span(&s->announced[i], &v[i], r);
		}
	}
	mutex_unlock(&s->mu);
}

bool survivors_allow_message(struct survivors *s, const struct range *message)
{
	struct span announced;

	if (!range_set_has(&s->replayable, message))
		return !range_set_has(&s->handled, message);
	mutex_lock(&s->mu);
	announced = s->announced[range_set_seek(&s->replayable, message)];
	mutex_unlock(&s->mu);
	return announced.first <= message->first &&
	       message->first <= announced.last;
}

/* In a large network the new neighbors are rarely the former ones. Dialing
 * waits until a handled message is announced, so that a machine that was moved
 * to another network does not dial the old one. */
bool survivors_dial_former(struct survivors *s, int64_t now_ms, bool dialing)
{
	bool needed;

	mutex_lock(&s->mu);
	needed = s->by_other && !s->by_survivor && s->former_count > 0;
	mutex_unlock(&s->mu);
	for (; needed && s->dialed < s->former_count; dialing = true)
		hub_dial(s->hub, &s->former[s->dialed++]);
	s->dialing_ms = dialing ? now_ms : s->dialing_ms;
	return needed && now_ms - s->dialing_ms < DIAL_WAIT_MS;
}

/* --- the files hooks.neighbors and hooks.retired --- */

static void exclude_from_replay(struct survivors *s, const struct identity *run,
				uint64_t first, uint64_t last)
{
	if (first <= last)
		checkpoint_add(&s->retired,
			       &(struct range){ *run, first, last });
}

/* Retires the messages that no survivor has announced. Otherwise the current
 * neighbors, which have them from their journals, would count as survivors at
 * the next start and replay them. */
static void exclude_unannounced(struct survivors *s)
{
	size_t n;
	const struct range *v = ranges_of(&s->replayable, &n);

	mutex_lock(&s->mu);
	for (size_t i = 0; i < n; i++) {
		struct span kept = s->announced[i];

		if (kept.first == 0) {
			exclude_from_replay(s, &v[i].run, v[i].first,
					    v[i].last);
			continue;
		}
		exclude_from_replay(s, &v[i].run, v[i].first, kept.first - 1);
		exclude_from_replay(s, &v[i].run, kept.last + 1, v[i].last);
	}
	mutex_unlock(&s->mu);
}

static bool are_neighbors_saved(const struct survivors *s,
				const struct neighbor *v, size_t n)
{
	bool same = n == s->saved_count;

	for (size_t i = 0; same && i < n; i++)
		same = identity_equal(&v[i].id, &s->saved[i]);
	return same;
}

void survivors_save(struct survivors *s)
{
	struct neighbor v[LINK_SLOTS];
	size_t n = hub_neighbors(s->hub, v);

	if (n == 0 || are_neighbors_saved(s, v, n))
		return;
	if (!s->decided)
		exclude_unannounced(s);
	s->decided = true;
	/* Sync the retired messages before saving the new neighbors. Otherwise,
	 * after a crash, those neighbors could cause their replay. */
	if (s->retired.unwritten.len > 0)
		checkpoint_sync(&s->retired);
	if (s->retired.failed)
		return;
	for (size_t i = 0; i < n; i++) {
		s->saved[i] = v[i].id;
		checkpoint_add(&s->neighbors, &(struct range){ v[i].id, 1, 1 });
	}
	s->saved_count = n;
	(void)checkpoint_flush(&s->neighbors);
}

/* Reads the former neighbors, which the file lists oldest first, and adds the
 * origins of the handled messages. */
static enum err load_known_peers(struct survivors *s)
{
	enum err e = checkpoint_open(&s->neighbors, &s->runs, NULL);
	size_t n;
	const struct range *v = ranges_of(&s->runs, &n);

	while (n > 0 && s->former_count < DIALS)
		s->former[s->former_count++] = v[--n].run.addr;
	v = ranges_of(&s->handled, &n);
	for (size_t i = 0; i < n; i++)
		buf_add(&s->runs, &(struct range){ v[i].run, 1, 1 }, sizeof *v);
	range_set_sort(&s->runs);
	return s->runs.failed ? ERR_NOMEM : e;
}

static enum err load_replayable(struct survivors *s)
{
	struct buf retired = { 0 };
	enum err e = checkpoint_open(&s->retired, &retired, NULL);

	range_set_sort(&retired);
	range_set_subtract(&s->replayable, &s->handled, &retired);
	buf_free(&retired);
	s->announced = calloc(s->replayable.len / sizeof(struct range) + 1,
			      sizeof *s->announced);
	return s->replayable.failed || s->announced == NULL ? ERR_NOMEM : e;
}

enum err survivors_open(struct survivors **out, struct hub *hub,
			const struct checkpoint *like,
			const struct buf *handled, bool from_now)
{
	struct survivors *s = malloc(sizeof *s);

	if (s == NULL)
		return ERR_NOMEM;
	*s = (struct survivors){ .hub = hub,
				 .neighbors = *like,
				 .retired = *like,
				 .decided = from_now };
	s->neighbors.name = "hooks.neighbors";
	s->retired.name = "hooks.retired";
	mutex_init(&s->mu);
	buf_add(&s->handled, handled->data, handled->len);
	if (s->handled.failed || load_known_peers(s) != ERR_OK ||
	    load_replayable(s) != ERR_OK) {
		survivors_close(s);
		return ERR_NOMEM;
	}
	hub_read_inventories(hub, on_inventory, s);
	*out = s;
	return ERR_OK;
}

void survivors_close(struct survivors *s)
{
	if (s == NULL)
		return;
	hub_read_inventories(s->hub, NULL, NULL);
	checkpoint_close(&s->retired);
	checkpoint_close(&s->neighbors);
	buf_free(&s->handled);
	buf_free(&s->replayable);
	buf_free(&s->runs);
	free(s->announced);
	mutex_destroy(&s->mu);
	free(s);
}
