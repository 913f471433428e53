/* Answers a Look with this peer's neighbors, the route of the traced message,
 * and the range of messages that it has received from that one on. */
#include "core/gossip/broadcast/broadcast.h"

/* Returns the seq up to which `absent` may lack messages that never came: those
 * of an earlier record of the run, and those that a full set has dropped. */
static uint64_t unsure_through(const struct origin *r)
{
	return r->absent.n >= RANGES_SPANS_MAX / 2
		       ? larger(r->retired, r->absent.v[0].first)
		       : r->retired;
}

/* Cuts *v to its leading messages that have arrived, even if they were evicted
 * since. Returns false if the first one has not. */
static bool cut_to_received(const struct origin *r, struct span *v)
{
	return ranges_cut(&r->held, v) ||
	       (v->first > unsure_through(r) && ranges_cut(&r->covered, v) &&
		!ranges_cut(&r->absent, v) && !ranges_cut(&r->known, v));
}

static uint64_t received_through(const struct origin *r, uint64_t seq)
{
	struct span v = { seq, SEQ_MAX };

	while (r != NULL && v.first <= SEQ_MAX && cut_to_received(r, &v))
		v = (struct span){ v.last + 1, SEQ_MAX };
	return v.first - 1;
}

static void view_message(const struct step *s, const struct msg_look *m,
			 struct msg_view *out)
{
	const struct origin *r = origins_find(&s->g->origins, &m->origin);
	const struct stored *held = r != NULL ? store_find(r, m->seq) : NULL;

	out->says_through = true;
	out->through = received_through(r, m->seq);
	if (held == NULL)
		return;
	out->holds_message = out->says_age = true;
	out->hops = held->came.hops;
	out->age_ms = (uint64_t)(s->now - held->came.at_ms);
	out->from = held->came.from;
}

void trace_view(const struct step *s, const struct msg_look *m,
		struct addr peers[LINK_SLOTS], struct msg_view *out)
{
	size_t count = 0;

	for (unsigned i = 0; i < LINK_SLOTS; i++)
		if (s->n->links[i].up)
			peers[count++] = s->n->links[i].info.id.addr;
	*out = (struct msg_view){ .id = s->n->self,
				  .count = count,
				  .peers = { peers, count } };
	if (m->names_message)
		view_message(s, m, out);
}
